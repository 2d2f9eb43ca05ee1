internal import TenonCore

/// Writes whose parts in several tablets share a session (Rule M4).
///
/// After a merge, one record stands for the parts of both tablets. So the record of a range
/// deletion names its keys, and a repetition deletes only the other keys.
extension StateMachine {
    /// Returns the record for a range deletion that has run at `version`; nil if its outcome will do.
    func record(ofDeletion command: Bytes, at version: Timestamp) throws(DecodingError) -> Outcome?
    {
        guard rules.recordsDeletedRanges, let range = try Self.operation(of: command).deletedRange,
            !range.isEmpty
        else { return nil }
        return .rangesDeleted(version: version, [range])
    }

    /// Runs a command whose session has deleted the ranges `done`, the last of them at `earlier`.
    func continueDeletion(
        _ command: Bytes, of session: Session, after done: [KeyInterval], _ earlier: Timestamp,
        at version: Timestamp
    ) throws(DecodingError) -> Outcome {
        let operation = try Self.operation(of: command)
        let rest = operation.deletedRange.map(done.gaps) ?? []
        guard !rest.isEmpty, merge.lastVersion > .zero else { return .written(version: earlier) }
        guard !refusesClients, owns(operation) else { return .notRun(.outsideTablet) }
        guard !isLocked(operation) else { return .notRun(.locked) }
        for range in rest { deleteRange(range, at: version) }
        sessions.extend(session, by: .rangesDeleted(version: version, rest), at: version)
        return .written(version: version)
    }

    /// Whether a repeated command must not get the tablet's vote, because a split has taken some of
    /// its keys. The client would take the vote for all that is known about these keys.
    func withholdsVote(from command: Bytes) throws(DecodingError) -> Bool {
        guard rules.withholdsSplitVotes else { return false }
        return !owns(try Self.operation(of: command))
    }

    private static func operation(of command: Bytes) throws(DecodingError) -> Operation {
        var reader = ByteReader(command)
        return try Command(from: &reader).operation
    }
}
