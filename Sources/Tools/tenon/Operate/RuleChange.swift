import TenonClient
import TenonCore
import TenonTerminal
import TenonWire

/// Waits until the tablets of a keyspace commit by its new acknowledgement rule.
struct RuleChange {
    let name: String
    /// The rule of the order; nil for a lift (Rule C13).
    let rule: AcknowledgementRule?

    /// - Returns: the lines of the result; none with `--no-wait`.
    /// - Throws: ``Exit/negative`` if a tablet still has its old rule after the wait.
    func confirm(with client: TenonClient, after order: Timestamp, _ wait: WaitOptions)
        async throws -> [String]
    {
        let failure = rule.map { "--ack \($0.name) is not in force" } ?? "the rule is not lifted"
        var lines: [String] = []
        try await wait.wait(failure, client, after: order) { directory in
            guard let keyspace = directory.keyspace(named: name),
                (keyspace.lift == nil ? keyspace.policy.acknowledgement : nil) == rule
            else { return "the directory does not show the change" }
            let waiting = directory.tabletsWithOtherRule(in: keyspace)
            guard let first = waiting.first else {
                lines = outcome(for: keyspace)
                return nil
            }
            return "tablet \(first.id) and \(waiting.count - 1) more have the old rule; \(advice)"
        }
        return lines
    }

    private var advice: String {
        switch rule {
        case nil: "each needs a majority of its voters"
        case .majority: "if a site is down, add --force"
        case .dc, .city: "voters in two sites must catch up"
        }
    }

    private func outcome(for keyspace: Directory.Keyspace) -> [String] {
        let own = keyspace.policy.acknowledgement.name
        guard rule == nil else { return ["--ack \(own) is in force in all tablets"] }
        return [
            "--ack \(own) is lifted: a majority in one \(own) acknowledges the writes of \(name)",
            "tell the operators of the other site, which cannot know this",
            "when both sites answer, run `tenon keyspace alter \(name) --ack \(own)`",
        ]
    }
}
