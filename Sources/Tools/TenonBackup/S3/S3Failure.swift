/// An answer of an S3 store that is no success.
struct S3Failure: Sendable, CustomStringConvertible {
    /// The longest text of the store that an error repeats, in characters.
    private static let quoteMax = 200

    /// The name of the error, such as `NoSuchKey`; empty if the answer is not from S3.
    let code: String
    private let answer: WebAnswer
    private let fields: XMLTexts?

    init(_ answer: WebAnswer) {
        self.answer = answer
        fields = XMLTexts(answer.body)
        code = fields?["Code"].first ?? ""
    }

    /// The bucket's region, if the request may have named a wrong region.
    var region: String? {
        guard (301...400).contains(answer.status) else { return nil }
        return answer.headers["x-amz-bucket-region"] ?? fields?["Region"].first
    }

    /// The address to which the store sends this request. The query is left out, because it can
    /// contain secrets.
    var location: String? {
        guard [301, 302, 307, 308].contains(answer.status) else { return nil }
        return answer.headers["location"].map { String($0.prefix { $0 != "?" }) }
    }

    /// Whether the store refuses a bucket in the path, as Alibaba OSS does.
    var asksForVirtualHost: Bool { code == "SecondLevelDomainForbidden" }

    /// Whether the request needs another key.
    var rejectsKey: Bool {
        [
            "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId",
            "SignatureDoesNotMatch",
        ].contains(code)
    }

    /// Whether the same request can succeed later.
    var isPassing: Bool {
        answer.status >= 500 && answer.status != 501 || [408, 429].contains(answer.status)
            || ["RequestTimeout", "OperationAborted", "IncompleteBody", "BadDigest"].contains(code)
    }

    var description: String {
        let message = fields?["Message"].first { !$0.isEmpty }.map { "\"\($0)\"" }
        let facts = [
            "HTTP \(answer.status) \(code)", message,
            region.map { "the bucket is in the region \($0)" },
            (location ?? fields?["Endpoint"].first).map {
                "check AWS_ENDPOINT_URL: the store names \($0)"
            },
        ]
        return facts.compactMap { $0?.prefix(Self.quoteMax).filter { $0 >= " " } }.joined(
            separator: "; ")
    }
}
