import TenonCore
package import TenonSecurity
import TenonText
import TenonWire

/// How a gateway serves TLS, and how it finds the principals of its clients.
package struct TLSSettings: Sendable {
    /// The gateway's certificates of Tenon, which are the default for the next two settings.
    package var folder: CertificateFolder?
    /// The files with which the gateway serves.
    package var identity: (certificate: String, key: String)?
    /// The authorities of clients.
    package var authoritiesFile: String?
    package var revocationsFile: String?
    /// Whether the handshake fails without a certificate of the client.
    package var needsCertificate = false
    package var allowsTLS12 = false
    /// The principals of common names that do not stand for themselves, and of alternative names.
    package var principals: [String: String] = [:]
    /// The principal of a client without a certificate and a token; nil to refuse its calls.
    package var anonymous: String?

    package init(folder: CertificateFolder?) { self.folder = folder }
}

/// The certificates of a gateway, and its trust in those of clients. New files need no restart.
final class GatewayCertificates: Sendable {
    private struct Files {
        let own: Credentials?
        let served: WebIdentity
        let revocations: RevocationLists?

        init(_ settings: TLSSettings) throws {
            own = try settings.folder?.load()
            let given = try settings.identity.map {
                (
                    try PrivateFile(path: $0.certificate).certificates(),
                    try PrivateFile(path: $0.key).key()
                )
            }
            guard let (chain, key) = given ?? own.map({ ($0.chain, $0.key) }),
                given != nil || !chain[0].hosts.isEmpty
            else {
                throw InputError(
                    "the certificate in \(settings.folder?.path ?? "--certs") names no host: "
                        + "create one with `tenon cert client gateway --host HOST`, or give "
                        + "--cert-file, or --plaintext for a trial")
            }
            let named = try settings.authoritiesFile.map {
                try PrivateFile(path: $0).certificates()
            }
            served = try WebIdentity(
                chain: chain, key: key, authorities: named ?? own?.authorities ?? [],
                allowsTLS12: settings.allowsTLS12)
            revocations = try settings.revocationsFile.map {
                try RevocationLists(PrivateFile(path: $0))
            }
        }
    }

    let handshakes: HandshakeLog
    private let settings: TLSSettings
    private let log: @Sendable (String) -> Void
    private let loaded: Locked<Files>

    init(_ settings: TLSSettings, log: @escaping @Sendable (String) -> Void) throws {
        (self.settings, self.log, handshakes) = (settings, log, HandshakeLog(log))
        loaded = Locked(try Files(settings))
    }

    /// The end of the certificate with which the gateway serves.
    var expiresAt: WallTime { current.served.certificate.expiresAt }
    private var current: Files { loaded.withLock { $0 } }

    /// Runs until the task is cancelled.
    func reloadRegularly() async {
        let interval = Duration.milliseconds(CertificateFolder.checkInterval.wholeMilliseconds)
        while (try? await Task.sleep(for: interval)) != nil {
            do {
                let new = try Files(settings)
                loaded.withLock { $0 = new }
            } catch {
                log("the old certificate stays in use: \(error)")
            }
        }
    }

    /// Returns the handler of a new connection. `accept` gets the client's verified chain, which
    /// is empty without a certificate.
    func handler(accept: @escaping ([Certificate]) -> Void) throws -> TLSHandler {
        let session = try TLSSession(
            serving: current.served, needsCertificate: settings.needsCertificate)
        return TLSHandler(servingWeb: session, accept: accept)
    }

    /// Whether a chain that the handshake has verified is still valid.
    func trusts(_ chain: [Certificate]) -> Bool {
        guard let anchor = chain.last else { return true }
        let files = current
        return files.served.authorities.has(anchor)
            && chain.allSatisfy { $0.expiresAt > .now && files.revocations?.covers($0) != true }
    }

    /// Returns the credential of a verified chain; nil if the chain names no principal.
    ///
    /// Tenon's own certificates count only by their URI, so a node cannot act as a client.
    func credential(of chain: [Certificate]) -> Credential? {
        guard let first = chain.first, let anchor = chain.last else {
            return settings.anonymous.map {
                Credential(.client($0), serial: "00", issuedAt: .never)
            }
        }
        let own = current.own
        let isOwn = first.holder != nil && own?.authorities.has(anchor) == true
        let holder =
            isOwn || settings.authoritiesFile == nil
            ? (first.domain == own?.domain ? first.holder : nil)
            : principal(of: first).flatMap { Holder("client/" + $0) }
        let serial = first.serial.bytes.isEmpty ? "00" : "\(first.serial)"
        return holder.map { Credential($0, serial: serial, issuedAt: first.issuedAt) }
    }

    /// As in etcd, the common name counts. Without one, the operator can map another name.
    private func principal(of certificate: Certificate) -> String? {
        if let name = certificate.commonName { return settings.principals[name] ?? name }
        return (certificate.hosts + certificate.uris).compactMap { settings.principals[$0] }.first
    }
}
