import ArgumentParser
import TenonClient
import TenonHTTP
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon console`: a link that opens the web console.
struct ConsoleCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "console",
        abstract: "Open the web console.",
        discussion: """
            The command prints a link, and serves the console on this machine until you stop it. It \
            asks the nodes with your certificate, so any role that sees the status suffices, and \
            the console also opens without a majority.

            For a cluster on this machine, the role security gets a link to a node instead, and the \
            command ends. That link has a new token of the principal `console`, with the role \
            monitor. `tenon access token revoke console` ends all such links.

            EXAMPLES
              tenon console
              tenon console --port 7600
              tenon console --node n2 --for 1h
            """)

    /// The principal as which the links to nodes act.
    private static let principal = "console"

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "The node whose view the page shows (default: one that is ready).")
    var node: String?
    @Option(name: .customLong("for"), help: .time("The lifetime of the link (default: 12h)."))
    var lifetime: TimeOption?
    @Option(
        help: "Serve the console on this port, also for a cluster on this machine. 0 is any port.")
    var port: UInt16?

    private var span: Duration { lifetime?.duration ?? .seconds(12 * 3_600) }

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(3)) { client in
            let statuses = try await StatusReport(asking: client, awaitsLosses: false).nodes
                .compactMap(\.status)
            if let node, !statuses.contains(where: { $0.name == node }) {
                let names = statuses.map(\.name).joined(separator: ", ")
                throw InputError("no node \(node) answers; these nodes do: \(names)")
            }
            if port == nil, let link = try await linkToNode(among: statuses, client) {
                try PrivateFile.protectStandardOutput()
                return print(link)
            }
            try await serve(client)
        }
    }

    private func serve(_ client: TenonClient) async throws {
        let console: LocalConsole
        do {
            let surveyor = ClusterSurveyor(client, from: .client(preferring: node))
            console = try await LocalConsole(surveyor, port: Int(port ?? 0))
        } catch {
            throw InputError("cannot listen on 127.0.0.1 (\(error)): give another --port")
        }
        try PrivateFile.protectStandardOutput()
        print(console.link)
        _ = PrintedText.flush()
        Console.note("the console works while this command runs; Ctrl-C ends it")
        try await withThrowingTaskGroup { [span] group in
            group.addTask { try await console.run() }
            group.addTask { try await Task.sleep(for: span) }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Returns nil unless a node of this machine serves the page, and the caller can create a token.
    private func linkToNode(among statuses: [NodeStatus], _ client: TenonClient) async throws
        -> String?
    {
        let serving = statuses.filter { $0.httpOrigin.hasPrefix("http://") }
        guard try connection.parsedEndpoints().allSatisfy(\.isLoopback),
            try await client.describe().nodes.allSatisfy({
                (try? Endpoint($0.address))?.isLoopback ?? true
            }),
            let status = serving.first(where: { $0.name == node ?? $0.name })
        else { return nil }
        let page = "\(status.httpOrigin)/console"
        guard status.security != NodeStatus.insecure else { return page }
        do {
            return "\(page)#token=\(try await newToken(client))"
        } catch let error as TenonError
            where [.denied, .unavailable, .invalid].contains(error.kind)
        {
            return nil
        }
    }

    private func newToken(_ client: TenonClient) async throws -> String {
        let grant = Grant(principal: Self.principal, role: Duty.monitor.rawValue, until: .never)
        let report = try await client.accessReport()
        let present = report.rules.grants.filter { $0.principal == Self.principal }
        guard present.allSatisfy({ $0.role == grant.role }) else {
            throw InputError(
                "the principal console has further roles, which a link must not give away: "
                    + "run `tenon access revoke console`")
        }
        guard present.allSatisfy({ $0.until > report.time }) else {
            throw InputError(
                "the role of the principal console has ended: run `tenon access grant console "
                    + "monitor --until DATE`")
        }
        if present.isEmpty { _ = try await client.changeAccess(.grant(grant)) }
        let until = report.time.later(by: lifetime?.span ?? .seconds(12 * 3_600))
        let (text, token) = ServiceToken.new(for: Self.principal, until: until)
        _ = try await client.changeAccess(.addToken(token))
        return text
    }
}
