package import TenonCore
package import TenonWire

/// A question of the ``ComparisonSchedule``, or its answer.
package struct ComparisonMessage: Sendable {
    package let tablet: TabletID
    /// Tells the questions of two passes apart.
    package let ticket: UInt64
    package internal(set) var isAnswer = false
    package var finding: ComparisonRecord.Finding?

    package init(
        tablet: TabletID, ticket: UInt64, isAnswer: Bool = false,
        finding: ComparisonRecord.Finding? = nil
    ) {
        self.tablet = tablet
        self.ticket = ticket
        self.isAnswer = isAnswer
        self.finding = finding
    }
}

extension ComparisonMessage: WireValue {
    /// Layout: tablet 8 · ticket 8 · is answer 1 · (flag 1, finding 1).
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.uint64(ticket)
        writer.flag(isAnswer)
        writer.flag(finding != nil)
        if let finding { writer.uint8(finding.rawValue) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        ticket = try reader.uint64()
        isAnswer = try reader.flag("answer")
        guard try reader.flag("found") else { return }
        finding = ComparisonRecord.Finding(rawValue: try reader.uint8())
        guard finding != nil else { throw .malformed("finding of a comparison") }
    }
}
