import TenonCore

/// A backup under a path of an S3 bucket.
struct S3Target: BackupTarget {
    /// The most pages of one list. A page usually has 1,000 names.
    private static let pagesMax = 100_000

    let description: String
    private let client: S3Client
    /// The path of the backup in the bucket, with a final slash unless it is empty.
    private let prefix: String

    /// - Parameters:
    ///   - location: `s3://BUCKET/PATH`.
    ///   - transport: nil for the real network.
    init(
        _ location: String, environment: [String: String],
        over transport: (any WebTransport)? = nil,
        warn: @escaping @Sendable (String) -> Void = { _ in }
    ) throws {
        let parts = location.dropFirst("s3://".count).split(separator: "/")
        guard let bucket = parts.first else {
            throw BackupError(.refused, "\(location) has no bucket: write s3://BUCKET/PATH")
        }
        // The cluster records the location, and messages show it.
        guard !bucket.contains(where: ":@".contains) else {
            throw BackupError(
                .refused,
                "the location has a key or a host before its bucket: write s3://BUCKET/PATH, and "
                    + "use AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL")
        }
        let settings = S3Settings(environment: environment)
        let address = try S3Address(bucket: String(bucket), settings)
        let transport =
            try transport
            ?? WebClient(WebSettings(environment: environment), usesTLS: address.origin.usesTLS)
        client = S3Client(address, S3Credentials(settings), over: transport, warn: warn)
        prefix = parts.dropFirst().map { $0 + "/" }.joined()
        description = "s3://" + parts.joined(separator: "/")
    }

    func write(_ name: String, _ bytes: Bytes) async throws {
        let request = WebRequest(method: "PUT", path: path(of: name), body: bytes)
        try await client.send(request, about: "\(self)/\(name)") { _ in }
    }

    func read(_ name: String, from offset: Int, count: Int) async throws -> Bytes? {
        var request = WebRequest(method: "GET", path: path(of: name))
        request.headers["range"] = "bytes=\(offset)-\(offset + count - 1)"
        request.answerBytesMax = max(count, request.answerBytesMax)
        let answer = try await client.send(
            request, about: "\(self)/\(name)", allowing: ["NoSuchKey", "InvalidRange"]
        ) { $0 }
        guard answer.status != 200 || offset == 0 else {
            throw BackupError(.target, "\(self) does not send parts of files")
        }
        return answer.status == 404 ? nil : answer.status == 416 ? Bytes() : answer.body
    }

    func list(_ folder: String) async throws -> [String] { try await list(folder, after: "") }

    func list(_ folder: String, after start: String) async throws -> [String] {
        var (names, tokens, token) = (Set<String>(), Set<String>(), String?.none)
        while tokens.count < S3Target.pagesMax {
            let query =
                (token.map { "continuation-token=\(S3Signature.escaped($0))&" } ?? "")
                + "delimiter=%2F&list-type=2&prefix=\(S3Signature.escaped(prefix + folder + "/"))"
                + (start.isEmpty ? "" : "&start-after=\(S3Signature.escaped(prefix + start))")
            let (keys, next) = try await client.send(
                WebRequest(method: "GET", path: "", query: query), about: "\(self)/\(folder)",
                decode: S3Target.page)
            // Some tools mark a folder by an empty file, whose key ends with a slash.
            for key in keys where !key.hasSuffix("/") {
                names.insert(folder + "/" + (key.split(separator: "/").last ?? ""))
            }
            guard let next else { return names.sorted() }
            guard tokens.insert(next).inserted else { break }
            token = next
        }
        throw BackupError(.target, "the list of \(self)/\(folder) has no end: check the store")
    }

    /// Returns the keys of a page, and the token of the next page.
    private static func page(_ answer: WebAnswer) throws -> (keys: [String], next: String?) {
        let page = XMLTexts(answer.body)
        let next = page?["NextContinuationToken"].first { !$0.isEmpty }
        guard let page, page["IsTruncated"] == [next == nil ? "false" : "true"] else {
            throw BackupError(.target, "the answer is no whole list of S3")
        }
        return (page["Contents/Key"], next)
    }

    func remove(_ name: String) async throws {
        let request = WebRequest(method: "DELETE", path: path(of: name))
        try await client.send(request, about: "\(self)/\(name)", allowing: ["NoSuchKey"]) { _ in }
    }

    private func path(of name: String) -> String {
        (prefix + name).split(separator: "/").map { "/" + S3Signature.escaped($0) }.joined()
    }
}
