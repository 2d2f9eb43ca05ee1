import ArgumentParser
import FoundationEssentials
import TenonClient
import TenonEtcdMigration
import TenonSecurity

/// How a migration reaches etcd.
struct EtcdOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("A member of etcd, such as https://10.0.0.5:2379.", valueName: "url"))
    var etcd: String

    @Option(help: ArgumentHelp("etcd's authority (default: the system's).", valueName: "file"))
    var etcdCa: String?

    @Option(help: ArgumentHelp("A client certificate for etcd.", valueName: "file"))
    var etcdCert: String?

    @Option(help: ArgumentHelp("The key of that certificate.", valueName: "file"))
    var etcdKey: String?

    @Option(
        help: ArgumentHelp(
            "A user of etcd, whose password is in TENON_ETCD_PASSWORD.", valueName: "name"))
    var etcdUser: String?

    private var usesTLS: Bool { etcd.hasPrefix("https://") }
    private var password: String? { ProcessInfo.processInfo.environment["TENON_ETCD_PASSWORD"] }

    func validate() throws {
        let endpoint = try endpoint()
        guard (etcdCert == nil) == (etcdKey == nil) else {
            throw ValidationError("Give --etcd-cert and --etcd-key together.")
        }
        guard usesTLS || (etcdCa ?? etcdCert) == nil else {
            throw ValidationError("Certificates need an --etcd that begins with https://.")
        }
        guard etcdUser == nil || password != nil else {
            throw ValidationError("Put the password of --etcd-user into TENON_ETCD_PASSWORD.")
        }
        guard etcdUser == nil || usesTLS || endpoint.isLoopback else {
            throw ValidationError(
                "The password of --etcd-user would reach \(endpoint) without TLS: use https://, "
                    + "or a loopback address on etcd's host or of a tunnel.")
        }
    }

    /// Connects, and signs in.
    func connect() async throws -> EtcdSession {
        let identity = etcdCert.flatMap { certificate in etcdKey.map { (certificate, $0) } }
        let endpoint = try endpoint()
        let login = etcdUser.flatMap { user in password.map { (user, $0) } }
        return try await EtcdSession(login: login) { [usesTLS, etcdCa] in
            try await EtcdConnection(
                host: endpoint.host, port: Int(endpoint.port),
                trust: usesTLS ? WebTrust(forHTTP2: etcdCa, identity: identity) : nil)
        }
    }

    private func endpoint() throws -> Endpoint {
        let parts = etcd.trimmingPrefix(usesTLS ? "https://" : "http://").split(separator: "/")
        // Later messages would show a password in the address.
        guard parts.count == 1, !etcd.contains("@"), let endpoint = try? Endpoint(String(parts[0]))
        else {
            throw ValidationError("Give --etcd one address, such as http://10.0.0.5:2379.")
        }
        return endpoint
    }
}
