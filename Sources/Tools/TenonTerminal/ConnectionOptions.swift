package import TenonSecurity
package import ArgumentParser
import FoundationEssentials
package import TenonClient
import TenonLocalCluster
package import TenonText

/// The cluster that a client command talks to.
package struct ConnectionOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Addresses of one or more nodes, such as [::1]:7501 "
                + "(default: TENON_ENDPOINTS, or the cluster in ./.tenon).",
            valueName: "host:port,…"))
    package var endpoints: String?

    @Option(help: .time("The longest time for a request: 500ms, 5s, 2m."))
    package var timeout: TimeOption?

    @Option(help: .dir("The folder with the client's certificates (default: TENON_CERTS)."))
    package var certs: String?

    @Flag(help: "Connect without TLS, to nodes that run with --insecure.") package var insecure =
        false

    package init() {}

    package func validate() throws {
        try require(!insecure || certs == nil, "--insecure would ignore --certs: give only one.")
        try require(
            ProcessInfo.processInfo.environment["TENON_TOKEN"] != "",
            "TENON_TOKEN is empty, so the command would have the rights of its certificate: set "
                + "the token, or unset the variable.")
    }

    /// The client's settings for TLS. A service token comes only from TENON_TOKEN, because `ps`
    /// shows arguments.
    package var identity: TenonClient.Configuration {
        var configuration = TenonClient.Configuration()
        configuration.certificates = certs
        configuration.isInsecure = insecure
        if let token = ProcessInfo.processInfo.environment["TENON_TOKEN"] {
            configuration.useToken(token)
        }
        return configuration
    }

    /// The folder with the client's certificates; nil if the client uses no TLS.
    package var foundCertificates: CertificateFolder? {
        identity.certificateFolder(for: (try? parsedEndpoints()) ?? [])
    }

    /// Returns the folder with the client's certificates.
    package func certificateFolder() throws(InputError) -> CertificateFolder {
        guard let folder = foundCertificates else {
            throw InputError("no certificates are named: use --certs DIR or set TENON_CERTS")
        }
        return folder
    }

    /// Returns the authorities in the file `path`, or else the client's present and former ones.
    package func trustedAuthorities(or path: String?) throws -> [Certificate] {
        if let path { return try PrivateFile(path: path).certificates() }
        let folder = try certificateFolder()
        let former = folder.formerAuthoritiesFile
        return try folder.authoritiesFile.certificates()
            + (former.exists ? former.certificates() : [])
    }

    /// Whether a cluster is named, or runs in the current folder.
    package var hasEndpoints: Bool {
        endpointText.map { !$0.isEmpty } ?? ((try? Self.localEndpoints()) != nil)
    }

    private var endpointText: String? {
        endpoints ?? ProcessInfo.processInfo.environment["TENON_ENDPOINTS"]
    }

    /// Returns the endpoints of the running nodes of the cluster in the current folder, and of its
    /// standby. Another cluster may have taken the port of a stopped node.
    private static func localEndpoints() throws -> [Endpoint] {
        let remedy = "use --endpoints HOST:PORT,… or set TENON_ENDPOINTS"
        guard let own = OwnCluster.here, let cluster = try? LocalCluster.open(directory: own.path)
        else {
            throw ValidationError(
                "No cluster is named, and ./.tenon has no cluster that only you control: \(remedy)."
            )
        }
        let running = (LocalPair(of: cluster)?.clusters ?? [cluster]).flatMap { member in
            member.layout.nodes.filter { member.process(of: $0) != nil }
        }
        let endpoints = running.compactMap { try? Endpoint($0.address) }.filter(\.isLoopback)
        guard !endpoints.isEmpty else {
            throw ValidationError(
                "The cluster in ./.tenon is stopped: run `tenon cluster start`, or \(remedy).")
        }
        return endpoints
    }

    /// The endpoints of `--endpoints`, of TENON_ENDPOINTS, or of the cluster in the current folder.
    package func parsedEndpoints() throws -> [Endpoint] {
        // An empty list comes from an unset variable of a script, which means another cluster.
        guard let endpointText else { return try Self.localEndpoints() }
        do {
            return try Endpoint.list(endpointText)
        } catch let error as TenonError {
            throw ValidationError(error.message)
        }
    }

    /// Runs `body` with a client. Errors become messages and exit codes.
    ///
    /// - Parameters:
    ///   - locality: the place of the client; empty if it is unknown.
    ///   - isOrder: whether the command changes the cluster, and not a key.
    package func withClient(
        defaultTimeout: Duration = .seconds(5), locality: String = "", isOrder: Bool = true,
        _ body: (TenonClient) async throws -> Void
    ) async throws {
        let endpoints = try parsedEndpoints()
        try await reportingErrors(isOrder: isOrder) {
            var configuration = identity
            configuration.timeout = timeout?.duration ?? defaultTimeout
            configuration.locality = locality
            let client = try TenonClient(endpoints: endpoints, configuration: configuration)
            do {
                try await body(client)
                await client.shutdown()
            } catch {
                await client.shutdown()
                throw error
            }
        }
    }
}

/// The connection and the keyspace of a data command.
package struct KeyspaceOptions: ParsableArguments {
    @OptionGroup package var connection: ConnectionOptions

    @Option(help: "The keyspace.")
    package var keyspace = "default"

    package init() {}

    /// Runs `body` with the keyspace. Errors become messages and exit codes.
    package func withKeyspace(
        defaultTimeout: Duration = .seconds(5), locality: String = "",
        _ body: (Keyspace) async throws -> Void
    ) async throws {
        try await connection.withClient(
            defaultTimeout: defaultTimeout, locality: locality, isOrder: false
        ) { client in
            try await body(client.keyspace(keyspace))
        }
    }
}
