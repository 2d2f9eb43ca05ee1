import ArgumentParser
import FoundationEssentials
import NIOCore
import TenonClient
import TenonSecurity

/// The cluster and the keyspace of a gateway.
struct ClusterOptions: ParsableArguments {
    /// The longest time for a request to the cluster. A gateway serves through shorter outages.
    private static let timeout = Duration.seconds(10)

    @Option(
        help: ArgumentHelp(
            "Addresses of one or more nodes (default: TENON_ENDPOINTS).", valueName: "host:port,…"))
    var endpoints: String?

    @Option(
        help: ArgumentHelp(
            "The folder with the gateway's certificates (default: TENON_CERTS).", valueName: "dir"))
    var certs: String?

    @Flag(help: "Connect without TLS, to nodes that run with --insecure.") var insecure = false

    @Option(help: "The keyspace. If it is missing, a principal with the role operator creates it.")
    var keyspace = "etcd"

    func validate() throws {
        guard !insecure || certs == nil else {
            throw ValidationError("--insecure would ignore --certs: give only one.")
        }
    }

    /// Creates a client, on `loop` or on a thread of its own.
    func connect(on loop: (any EventLoop)? = nil) throws -> TenonClient {
        TLSSession.keepLibraryUntilExit()
        return try TenonClient(endpoints: nodes(), configuration: identity, on: loop)
    }

    /// Returns the folder with the gateway's certificates; nil if it has none.
    func certificateFolder() throws -> CertificateFolder? {
        identity.certificateFolder(for: try nodes())
    }

    private var identity: TenonClient.Configuration {
        var configuration = TenonClient.Configuration()
        (configuration.certificates, configuration.isInsecure) = (certs, insecure)
        configuration.timeout = Self.timeout
        return configuration
    }

    private func nodes() throws -> [Endpoint] {
        guard let text = endpoints ?? ProcessInfo.processInfo.environment["TENON_ENDPOINTS"] else {
            throw ValidationError(
                "No cluster is named: use --endpoints HOST:PORT,… or set TENON_ENDPOINTS.")
        }
        return try Endpoint.list(text)
    }
}
