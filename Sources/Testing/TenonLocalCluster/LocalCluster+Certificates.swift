package import TenonAuthority
public import TenonClient
internal import TenonCore
internal import TenonSecurity
internal import TenonWire

/// The certificates of a local cluster. `DIR/certs` is the folder of its CA, and also contains the
/// folders of all nodes and of the client `admin`.
extension LocalCluster {
    /// The folder with the certificates of the client `admin`; nil if the nodes run with
    /// `--insecure`.
    public var certificates: String? {
        layout.isInsecure ? nil : authority.path + "/" + AccessRules.firstPrincipal
    }

    /// Runs `body` with a client that acts as `admin`, and closes the client at the end.
    public func withClient<Result>(_ body: (TenonClient) async throws -> Result) async throws
        -> Result
    {
        try await withClient(endpoints: endpoints, body)
    }

    /// Runs `body` with a client that knows only some nodes at first.
    package func withClient<Result>(
        endpoints: [String], _ body: (TenonClient) async throws -> Result
    ) async throws -> Result {
        try await withTenonClient(endpoints: endpoints, configuration: clientConfiguration, body)
    }

    /// The settings of a client that acts as `admin`.
    package var clientConfiguration: TenonClient.Configuration {
        var configuration = TenonClient.Configuration()
        configuration.certificates = certificates
        configuration.isInsecure = layout.isInsecure
        return configuration
    }

    /// The arguments with which a command of `tenon` reaches the cluster as `admin`.
    package var clientArguments: [String] {
        ["--endpoints", endpoints.joined(separator: ",")]
            + (certificates.map { ["--certs", $0] } ?? ["--insecure"])
    }

    /// The names under which browsers and `curl` reach the nodes.
    private static let hosts = ["localhost"] + LoopbackHost.allCases.map(\.rawValue)

    package var authority: Authority { Authority(directory + "/certs") }

    /// Returns the folder with the certificates of a node.
    package func certificates(of node: Node) -> String { authority.path + "/" + node.name }

    /// Returns the arguments for the process of a node.
    package func serveArguments(of node: Node) -> [String] {
        layout.serveArguments(of: node, data: dataPath(of: node)) + [
            "--node-certs", certificates(of: node),
        ]
    }

    /// Creates the CA and the certificates of the members, as far as they are missing.
    func createCertificates() throws {
        guard !layout.isInsecure else { return }
        if !authority.exists { try authority.create() }
        for node in layout.nodes where !CertificateFolder(certificates(of: node), of: .node).exists
        {
            if let number = layout.number(of: node) {
                try authority.issueFolder(
                    for: .node(number), in: certificates(of: node), hosts: Self.hosts)
            }
        }
    }

    /// Reserves a number for a node that will join, and creates its certificate.
    func invite(_ node: Node, using client: TenonClient) async throws {
        guard !layout.isInsecure, !CertificateFolder(certificates(of: node), of: .node).exists
        else { return }
        let number = try await CertificateOffice(authority, client).reserveNumber(for: node.name)
        try authority.issueFolder(for: .node(number), in: certificates(of: node), hosts: Self.hosts)
    }
}
