package import TenonCore
import TenonText

/// The text and JSON forms of a policy, for all commands.
extension PlacementPolicy {
    /// The policy as options of the command line.
    package var text: String {
        var parts = ["--survive \(survive.name)"]
        parts += homes.map { "--home '\($0.text)'" }
        if !failover.isEmpty { parts.append("--then \(failover.joined(separator: ","))") }
        if reads != .quorum { parts.append("--reads \(reads.name)") }
        if acknowledgement != .majority { parts.append("--ack \(acknowledgement.name)") }
        if let localReadsWithin { parts.append("--local-reads-within \(localReadsWithin.text)") }
        return TerminalText.field(parts.joined(separator: " "))
    }

    var fields: JSONFields {
        [
            "survive": survive.name,
            "homes": homes.map { ["prefix": $0.prefixText, "city": $0.city] },
            "then": failover, "reads": reads.name, "ack": acknowledgement.name,
            "localReadsWithinMs": localReadsWithin?.wholeMilliseconds,
        ]
    }
}

extension PlacementPolicy.Home {
    fileprivate var prefixText: String { String(decoding: prefix.array, as: UTF8.self) }

    package var text: String { "\(TerminalText.field(prefix))=\(city)" }
}
