import ArgumentParser
import TenonClient
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon console`: the address of the web console, with a token that opens it.
struct ConsoleCommand: AccessChangeCommand {
    static let configuration = CommandConfiguration(
        commandName: "console",
        abstract: "Print a link that opens the web console.",
        discussion: """
            The link contains a new token for the principal `console`. That principal gets the role \
            monitor, so the link shows the state of the cluster, but no keys and no values. The \
            command needs the role security. `tenon access token revoke console` ends all links.

            EXAMPLES
              tenon console
              tenon console --node n2 --for 1h
            """)

    /// The principal as which the links act.
    private static let principal = "console"

    @OptionGroup var change: AccessChangeOptions
    @Option(help: "The node that serves the page (default: the first that answers).")
    var node: String?
    @Option(name: .customLong("for"), help: .time("The lifetime of the link (default: 12h)."))
    var lifetime: TimeOption?

    func run(with client: TenonClient) async throws {
        let status = try await servingNode(client)
        let page = "\(status.httpOrigin)/console"
        guard status.security != NodeStatus.insecure else { return print(page) }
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
        if present.isEmpty { try await change.carryOut(.grant(grant), client, saying: nil) }
        try PrivateFile.protectStandardOutput()
        let until = report.time.later(by: lifetime?.span ?? .seconds(12 * 3_600))
        let (text, token) = ServiceToken.new(for: Self.principal, until: until)
        try await change.carryOut(.addToken(token), client, saying: "\(page)#token=\(text)")
    }

    private func servingNode(_ client: TenonClient) async throws -> NodeStatus {
        let statuses = try await StatusReport(asking: client).nodes.compactMap(\.status)
        let serving = statuses.filter { !$0.httpOrigin.isEmpty }
        guard let chosen = serving.first(where: { $0.name == node ?? $0.name }) else {
            let names = serving.map(\.name).joined(separator: ", ")
            throw InputError(
                serving.isEmpty
                    ? "no node that answers has an HTTP address: see `tenon serve --http`"
                    : "\(node ?? "") serves no console; these nodes do: \(names)")
        }
        return chosen
    }
}
