package import TenonCore

extension StateMachine {
    /// Notes the next entry without running its commands. A witness does this with every entry
    /// (Rule C7).
    ///
    /// The witness keeps only the log's time and the tablet's key range. Voters check new entries
    /// against the log's time (Rule S2), and a split needs the key range. Keys, sessions and digest
    /// stay empty.
    ///
    /// - Throws: the errors of ``apply(_:blocks:)``: an entry that no replica can apply stops a
    ///   witness, too.
    /// - Complexity: O(commands). Only their lengths are read.
    package func skip(_ entry: Entry) throws(KVError) {
        if let failure { throw failure }
        precondition(
            entry.index == appliedIndex.next,
            "entry \(entry.index) passed after \(appliedIndex) of tablet \(tablet)")
        do throws(KVError) {
            switch entry.kind {
            case .commands:
                lastVersion = try checkedBatch(entry).last
                if let step = MergeStep(entry) { apply(step, at: lastVersion, nil) }
            case .split: try applySplit(entry)
            case .noop, .configuration: break
            }
        } catch {
            failure = error
            throw error
        }
        appliedIndex = entry.index
        appliedTerm = entry.term
    }
}
