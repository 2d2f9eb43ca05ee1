import TenonCore
import TenonSecurity
import TenonText

/// Signs requests to an S3 store.
///
/// Source: Amazon S3 API reference, "Authenticating Requests (AWS Signature Version 4)".
struct S3Signature: Sendable {
    var key: S3Key
    var region: String

    /// Returns `request` with the headers that prove its sender. All its headers are signed.
    func signed(_ request: WebRequest, at time: WallTime) throws -> WebRequest {
        var request = request
        let stamp = time.secondsText.filter { $0 != "-" && $0 != ":" }
        let scope = [String(stamp.prefix(8)), region, "s3", "aws4_request"]
        let digest = request.body.sha256
        let content = digest.hexadecimalText
        // A bucket with Object Lock accepts no file without a checksum.
        if request.method == "PUT" {
            request.headers["x-amz-checksum-sha256"] = Base64.encode(digest)
            request.headers["x-amz-sdk-checksum-algorithm"] = "SHA256"
        }
        request.headers["x-amz-date"] = stamp
        request.headers["x-amz-content-sha256"] = content
        request.headers["x-amz-security-token"] = key.sessionToken?.revealed.text
        let headers = request.headers.sorted { $0.key < $1.key }
        let names = headers.map(\.key).joined(separator: ";")
        let canonical = [
            request.method, request.path, request.query,
            headers.map { "\($0.key):\($0.value)\n" }.joined(), names, content,
        ]
        let text = [
            "AWS4-HMAC-SHA256", stamp, scope.joined(separator: "/"),
            Bytes(canonical.joined(separator: "\n")).sha256.hexadecimalText,
        ]
        var proof = Bytes(Array("AWS4".utf8) + key.secret.revealed.array)
        for message in scope + [text.joined(separator: "\n")] {
            proof = try KeyedDigest(secret: Secret(proof)).digest(of: Bytes(message), count: 32)
        }
        request.headers["authorization"] =
            "AWS4-HMAC-SHA256 Credential=\(key.id)/\(scope.joined(separator: "/")), "
            + "SignedHeaders=\(names), Signature=\(proof.hexadecimalText)"
        return request
    }

    /// Returns a part of a path or a query with percent escapes, as the signature needs it.
    static func escaped(_ text: some StringProtocol) -> String {
        text.utf8.map { byte in
            switch byte {
            case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x7E:
                String(UnicodeScalar(byte))
            default: "%" + hexadecimal(UInt64(byte), digits: 2).uppercased()
            }
        }.joined()
    }
}
