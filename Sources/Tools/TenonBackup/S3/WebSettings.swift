/// The variables that choose the authorities and the proxy of a ``WebClient``.
struct WebSettings: Sendable {
    let environment: [String: String]

    /// The file with the only trusted authorities; nil to trust the authorities of the system.
    var bundle: String? { variable("AWS_CA_BUNDLE") }
    /// The file that replaces the system's file of authorities, as in OpenSSL.
    var systemFile: String? { variable("SSL_CERT_FILE") }
    /// The folder that replaces the system's folder of authorities, as in OpenSSL.
    var systemFolder: String? { variable("SSL_CERT_DIR") }
    /// The file to which libcurl would write the secrets of each TLS connection.
    var keyLog: String? { variable("SSLKEYLOGFILE") }
    /// The hosts that need no proxy, in the notation of curl.
    var directHosts: String { variable("no_proxy") ?? variable("NO_PROXY") ?? "" }

    /// Returns the proxy for a server; nil for a direct connection.
    ///
    /// A proxy only ever carries a tunnel of TLS, because it could read the token and the data of
    /// plain HTTP. And the loopback address of a proxy is another machine than this one.
    func proxy(for origin: WebOrigin) -> String? {
        guard origin.usesTLS, !origin.isLoopback, !origin.host.hasSuffix(".localhost") else {
            return nil
        }
        return variable("https_proxy") ?? variable("HTTPS_PROXY")
    }

    private func variable(_ name: String) -> String? {
        environment[name].flatMap { $0.isEmpty ? nil : $0 }
    }
}
