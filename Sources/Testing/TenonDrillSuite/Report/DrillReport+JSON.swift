import TenonCore
import TenonText
import TenonWire

/// The JSON of a report. Later versions only add fields.
extension DrillReport: Encodable {
    private enum CodingKeys: CodingKey {
        case acknowledged, lost, stale, linearizability, scenarios, commands, historySha256, notes
        case failures, passed, verdict, summary
    }

    private enum SummaryKeys: CodingKey {
        case subject, level, release, startedAt, endedAt, rtoSeconds, rpoSeconds, acknowledged
        case lostNodes, cluster, commands, checks, facts
    }

    package func encode(to encoder: any Encoder) throws {
        for part in figures { try part.encode(to: encoder) }
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(acknowledged, forKey: .acknowledged)
        try fields.encodeIfPresent(lost, forKey: .lost)
        try fields.encodeIfPresent(stale, forKey: .stale)
        try fields.encodeIfPresent(linearizability, forKey: .linearizability)
        try fields.encode(scenarios, forKey: .scenarios)
        try fields.encode(commands, forKey: .commands)
        try fields.encodeIfPresent(historySha256, forKey: .historySha256)
        try fields.encode(notes, forKey: .notes)
        try fields.encode(failures, forKey: .failures)
        try fields.encode(verdict == .passed, forKey: .passed)
        try fields.encode(verdict, forKey: .verdict)

        // The summary is for auditors. It has the same fields in all drills, with null for unknown.
        var summary = fields.nestedContainer(keyedBy: SummaryKeys.self, forKey: .summary)
        try summary.encode(subject, forKey: .subject)
        try summary.encode(level.name, forKey: .level)
        try summary.encode(Release.version, forKey: .release)
        try summary.encode(startedAt?.text, forKey: .startedAt)
        try summary.encode(endedAt.text, forKey: .endedAt)
        try summary.encode(rtoSeconds, forKey: .rtoSeconds)
        try summary.encode(recoveryPoint, forKey: .rpoSeconds)
        try summary.encode(checkedWrites, forKey: .acknowledged)
        try summary.encode(lostNodes, forKey: .lostNodes)
        try summary.encode(cluster, forKey: .cluster)
        try summary.encode(
            commands.map { ["role": $0.role, "text": $0.command, "result": $0.result] },
            forKey: .commands)
        try summary.encode(checks, forKey: .checks)
        try summary.encode(facts, forKey: .facts)
    }
}

extension DrillReport.Check: Encodable {
    private enum CodingKeys: CodingKey { case name, passed, detail }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(name, forKey: .name)
        try fields.encode(problems.isEmpty, forKey: .passed)
        try fields.encode(detail, forKey: .detail)
    }
}
