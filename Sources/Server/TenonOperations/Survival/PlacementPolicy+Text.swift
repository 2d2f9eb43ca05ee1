package import TenonCore
package import TenonText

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

    package var json: [JSON.Member] {
        [
            .init("survive", .string(survive.name)),
            .init(
                "homes",
                .array(
                    homes.map { ["prefix": .string($0.prefixText), "city": .string($0.city)] })),
            .init("then", .strings(failover)),
            .init("reads", .string(reads.name)),
            .init("ack", .string(acknowledgement.name)),
            .init(
                "localReadsWithinMs",
                localReadsWithin.map { .integer($0.wholeMilliseconds) } ?? .null),
        ]
    }
}

extension PlacementPolicy.Home {
    fileprivate var prefixText: String { String(decoding: prefix.array, as: UTF8.self) }

    package var text: String { "\(TerminalText.field(prefix))=\(city)" }
}
