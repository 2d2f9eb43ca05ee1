import TenonCore
import TenonText

/// A backup under a path of an S3 bucket.
struct S3Target: BackupTarget {
    /// The pauses before the repetitions of a request that has failed for a passing reason.
    private static let pauses: [Duration] = [.milliseconds(200), .seconds(1), .seconds(3)]
    /// The largest list or error message, in bytes.
    private static let textBytesMax = 4 << 20

    let description: String
    private let server: WebServer
    private let signature: S3Signature
    /// The path of the bucket on the server; empty if the name of the host contains the bucket.
    private let root: String
    /// The path of the backup in the bucket, with a final slash unless it is empty.
    private let prefix: String

    /// - Parameter location: `s3://BUCKET/PATH`.
    init(_ location: String, environment: [String: String]) throws {
        func variable(_ names: String...) -> String? {
            names.compactMap { environment["AWS_" + $0] }.first { !$0.isEmpty }
        }
        let parts = location.dropFirst("s3://".count).split(separator: "/")
        guard let bucket = parts.first else {
            throw BackupError(.refused, "\(location) has no bucket: write s3://BUCKET/PATH")
        }
        guard let accessKey = variable("ACCESS_KEY_ID"), let secret = variable("SECRET_ACCESS_KEY")
        else {
            throw BackupError(
                .refused, "\(location) needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        }
        let region = variable("REGION", "DEFAULT_REGION") ?? "us-east-1"
        signature = S3Signature(
            accessKey: accessKey, secret: Secret(Bytes(secret)),
            sessionToken: variable("SESSION_TOKEN").map { Secret(Bytes($0)) }, region: region)
        let endpoint = variable("ENDPOINT_URL_S3", "ENDPOINT_URL")
        // Amazon's certificates do not cover the name of a bucket with dots.
        let isInPath = endpoint != nil || bucket.contains(".")
        let domain = "s3.\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
        server = try WebServer(
            endpoint ?? "https://\(isInPath ? "" : bucket + ".")\(domain)",
            authorities: variable("CA_BUNDLE"))
        root = isInPath ? "/" + S3Signature.escaped(bucket) : ""
        prefix = parts.dropFirst().map { $0 + "/" }.joined()
        description = "s3://" + parts.joined(separator: "/")
    }

    func write(_ name: String, _ bytes: Bytes) async throws {
        _ = try await send(WebRequest(method: "PUT", path: path(of: name), body: bytes), name)
    }

    func read(_ name: String, from offset: Int, count: Int) async throws -> Bytes? {
        let range = ["range": "bytes=\(offset)-\(offset + count - 1)"]
        let answer = try await send(
            WebRequest(method: "GET", path: path(of: name), headers: range), name, bytes: count,
            allowing: ["NoSuchKey", "InvalidRange"])
        guard answer.status != 200 || offset == 0 else {
            throw BackupError(.target, "\(self) does not send parts of files")
        }
        return answer.status == 404 ? nil : answer.status == 416 ? Bytes() : answer.body
    }

    func list(_ folder: String) async throws -> [String] {
        var (names, token) = ([String](), String?.none)
        repeat {
            let query =
                (token.map { "continuation-token=\(S3Signature.escaped($0))&" } ?? "")
                + "delimiter=%2F&list-type=2&prefix=\(S3Signature.escaped(prefix + folder + "/"))"
            let page = try await send(
                WebRequest(method: "GET", path: root.isEmpty ? "/" : root, query: query), folder
            ).body
            // Some tools mark a folder by an empty file, whose key ends with a slash.
            names += S3Target.elements("Key", in: page).filter { !$0.hasSuffix("/") }
                .map { folder + "/" + ($0.split(separator: "/").last ?? "") }
            let next = S3Target.elements("NextContinuationToken", in: page).first { !$0.isEmpty }
            let end = next == nil ? "false" : "true"
            guard S3Target.elements("IsTruncated", in: page) == [end], next == nil || next != token
            else {
                throw BackupError(.target, "\(self) sends an incomplete list of \(folder)")
            }
            token = next
        } while token != nil
        return names.sorted()
    }

    func remove(_ name: String) async throws {
        let request = WebRequest(method: "DELETE", path: path(of: name))
        _ = try await send(request, name, allowing: ["NoSuchKey"])
    }

    private func path(of name: String) -> String {
        root + (prefix + name).split(separator: "/").map { "/" + S3Signature.escaped($0) }.joined()
    }

    /// Sends a request, and repeats it after a passing failure.
    ///
    /// - Parameter codes: the errors of S3 that count as answers.
    private func send(
        _ unsigned: WebRequest, _ name: String, bytes: Int = 0, allowing codes: [String] = []
    ) async throws -> WebServer.Answer {
        var request = unsigned
        request.headers["host"] = server.authority
        var problem = ""
        for pause in [.zero] + S3Target.pauses {
            try await Task.sleep(for: pause)
            do {
                let answer = try await server.send(
                    signature.signed(request, at: .now), bytesMax: max(bytes, Self.textBytesMax))
                if (200..<300).contains(answer.status) { return answer }
                let code = S3Target.elements("Code", in: answer.body).first ?? ""
                if codes.contains(code) { return answer }
                problem = "HTTP \(answer.status) \(code.prefix(100))"
                guard answer.status >= 500 || answer.status == 429 || code == "RequestTimeout"
                else { break }
            } catch {
                try Task.checkCancellation()
                problem = "\(error)"
            }
        }
        throw BackupError(
            .target, "\(request.method) \(self)/\(name) at \(server.authority): \(problem)")
    }

    /// Returns the texts of all XML elements with this name.
    private static func elements(_ name: String, in xml: Bytes) -> [String] {
        (xml.text ?? "").split(separator: "<").filter { $0.hasPrefix(name + ">") }
            .map { String($0.dropFirst(name.count + 1)) }
    }
}
