import Foundation
import TenonTestTraits
import Testing

/// Every command of the tutorial and the guides does what the document shows.
///
/// `Tests/Hosts/test_guides.py` runs the guides that need several hosts.
@Suite(
    "Commands in documents", .serialized, .clusterSlot, .hangLimit,
    .needs(.releaseProgram), .needs(.root))
struct DocumentedSessionTests {
    @Test(
        "The commands of a document give its outputs",
        arguments: [
            "Docs/Guides/Backup.md", "Docs/Guides/Upgrade.md", "README.md", "Docs/Tutorial.md",
            "Docs/Guides/Import.md", "Docs/Guides/Encrypt.md",
            "Docs/Guides/Quotas.md", "Docs/Guides/Standby.md",
            "Docs/Guides/Safeguards.md", "Docs/Guides/Reports.md",
            "Docs/Guides/ChangeNodes.md", "Docs/Guides/SurviveACity.md",
            "Docs/Guides/Drills.md", "Docs/Reference/JSON.md",
            "Docs/Guides/Monitor.md", "Docs/Guides/Runbooks.md", "Docs/Reference/HTTP.md",
        ])
    func commands(document: String) async throws {
        let root = URL(filePath: #filePath).deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent()
        let text = try String(contentsOf: root.appending(path: document), encoding: .utf8)
        let steps = DocumentedSession(document: text).steps
        try #require(!steps.isEmpty)
        try #require(steps.allSatisfy { $0.host.isEmpty }, "use Tests/Hosts/test_guides.py")
        try await DocumentedHosts.with { hosts in
            for (place, step) in steps.enumerated() {
                // A command may fail if the document shows an error, or looks at the exit code.
                let mayFail =
                    step.isToFail
                    || steps.dropFirst(place + 1).first?.command == "echo $?"
                var last: (exitCode: Int32, output: String) = (0, "")
                let isAsShown = try await Eventually.holds(within: step.patience) {
                    last = try await hosts.run(step)
                    let isDone = last.exitCode == 0 || step.isSlowDrill(last.exitCode, last.output)
                    return (mayFail || isDone) && step.matches(last.output)
                }
                try #require(
                    isAsShown,
                    """
                    \(document):\(step.line): \(step.command)
                    exit code \(last.exitCode), output:
                    \(last.output)
                    """)
            }
        }
    }

    @Test func `a documented drill may be slow, but may lose no write`() {
        let step = DocumentedSession.Step(
            line: 1, host: "", command: "tenon drill run leader-kill", varies: true)
        let gap = "round 1: a gap of 9.5 s; the bound is 8.0 s"
        #expect(step.isSlowDrill(1, "table\nFAILED: \(gap); \(gap)\n"))
        #expect(!step.isSlowDrill(1, "FAILED: 1 acknowledged writes lost; \(gap)\n"))
        #expect(!step.isSlowDrill(1, "FAILED: \(gap); 1 stale reads\n"))
    }

    @Test func `a session is read with its hosts, long commands and outputs`() throws {
        let text = """
            ```text
            $ not a session
            ```
            ```console
            $ one \\
                two
            version 117821467307016192
            …
            n2 has … in 17 ms
            host1$ ^C
            ```
            """
        let steps = DocumentedSession(document: text).steps
        #expect(steps.map(\.command) == ["one \\\n    two", "^C"])
        #expect(steps.map(\.host) == ["", "host1"])
        let step = try #require(steps.first)
        #expect(step.matches("version 5555555555\nmore\nn3  has  it all in 2.5 ms\n"))
        #expect(step.matches("version 5555555555\nn3 has it in 2 ms"))
        #expect(!step.matches("version 5555555555\nn3 has it"))
        #expect(!step.matches("version\nn3 has it in 2 ms"))
    }
}

extension DocumentedSession.Step {
    /// Whether the step is a drill that is inconclusive, or has missed only bounds for time.
    /// `deploy/drills/all` judges these bounds, without other tests beside it.
    fileprivate func isSlowDrill(_ exitCode: Int32, _ output: String) -> Bool {
        guard command.hasPrefix("tenon drill run") else { return false }
        let onlyBounds = /(?m)^FAILED: (?:[^;\n]+; the bound is [\d.]+ s(?:; )?)+$/
        return exitCode == 4 || (exitCode == 1 && output.contains(onlyBounds))
    }

    /// How long the output may take until it is the documented one: for commands that only look,
    /// or that change nothing until they succeed.
    fileprivate var patience: Duration {
        let looks = [
            "explain", "node list", "tablet list", "topology", "cluster status", "get", "status",
            "audit list", "backup list", "upgrade check", "restore", "keyspace describe",
            "keyspace safeguards",
        ]
        return looks.contains { command.hasPrefix("tenon " + $0) } ? Patience.time : .zero
    }
}
