import TenonCore

/// The server, the path and the region of a bucket. Answers of the store can correct them.
struct S3Address: Hashable, Sendable {
    /// The place of the bucket's name: `HOST/BUCKET` or `BUCKET.HOST`.
    private enum Style: String { case auto, path, virtual }

    private(set) var region: String
    private let bucket: String
    /// Nil for Amazon.
    private var endpoint: WebOrigin?
    private var style: Style

    init(bucket: String, _ settings: S3Settings) throws {
        let profile = try settings.readProfile()
        self.bucket = bucket
        region = settings.variable("REGION", "DEFAULT_REGION") ?? profile["region"] ?? "us-east-1"
        let name = settings.variable("S3_ADDRESSING_STYLE") ?? profile["addressing_style"] ?? "auto"
        guard let style = Style(rawValue: name) else {
            throw BackupError(
                .refused, "\(name) is no addressing style: give auto, path or virtual")
        }
        self.style = style
        if let text = settings.variable("ENDPOINT_URL_S3", "ENDPOINT_URL")
            ?? profile["endpoint_url"]
        {
            endpoint = try Self.endpoint(
                text, allowsHTTP: settings.variable("ALLOW_HTTP") == "true")
        } else if profile["services"] != nil {
            // The section may name a private store, whose data must not go to Amazon.
            throw BackupError(
                .refused,
                "the profile \(settings.profileName) uses `services`, which Tenon does not "
                    + "read: set AWS_ENDPOINT_URL, or endpoint_url in the profile")
        }
    }

    private static func endpoint(_ text: String, allowsHTTP: Bool) throws -> WebOrigin {
        // The message omits the text, which may contain a password.
        guard !text.contains("@"), let (origin, path) = WebOrigin.split(text), path.count <= 1
        else {
            throw BackupError(
                .refused, "the endpoint of the S3 store is not of the form https://HOST:PORT")
        }
        guard origin.usesTLS || origin.isLoopback || allowsHTTP else {
            throw BackupError(
                .refused,
                "the data and the session token would reach \(origin.authority) without TLS: use "
                    + "https://, or accept this with AWS_ALLOW_HTTP=true")
        }
        return origin
    }

    private var isInPath: Bool {
        // Amazon's certificates do not cover the name of a bucket with dots.
        style == .auto ? endpoint != nil || bucket.contains(".") : style == .path
    }

    var origin: WebOrigin {
        let amazon = "s3.\(region).amazonaws.com" + (region.hasPrefix("cn-") ? ".cn" : "")
        var origin = endpoint ?? WebOrigin(usesTLS: true, host: amazon)
        if !isInPath { origin.host = bucket + "." + origin.host }
        return origin
    }

    /// Returns the path on the server for a path in the bucket, which is empty for the bucket itself.
    func path(of inner: String) -> String {
        isInPath ? "/" + S3Signature.escaped(bucket) + inner : inner.isEmpty ? "/" : inner
    }

    /// Whether `other` belongs to the same store, so that it may receive the token and the data.
    func allowsRedirect(to other: WebOrigin) -> Bool {
        guard other.usesTLS == origin.usesTLS else { return false }
        let (own, host) = ((endpoint ?? origin).host.lowercased(), other.host.lowercased())
        return host == own || host.hasSuffix("." + own)
            || Self.isAmazonS3(own) && Self.isAmazonS3(host)
    }

    /// Whether a host is of S3. Other hosts in Amazon's domain belong to its customers.
    private static func isAmazonS3(_ host: String) -> Bool {
        let form =
            #/
            (.+\.)? s3 (-fips|-external-1)? (\.dualstack)?
            ([.\-] [a-z]{2} (-[a-z]+)+ -[0-9]+)? \.amazonaws\.com (\.cn)?
            /#
        return host.wholeMatch(of: form) != nil
    }

    /// Returns the address that a refusal asks for; nil if the refusal has another cause.
    func corrected(after failure: S3Failure) -> S3Address? {
        var next = self
        if failure.asksForVirtualHost, style == .auto { next.style = .virtual }
        if let region = failure.region, Limits.isName(region) { next.region = region }
        return next == self ? nil : next
    }
}
