package import TenonCore
import TenonRaft

/// The change of a chosen log that keeps transactions over tablets whole (Rule C10).
///
///     … ─ last kept entry ─ ✂ cut entries ✂
///                └─ commits of open transactions ─ new configuration
package struct Mending: Hashable, Sendable {
    /// A commit that another tablet's log proves.
    struct Commit: Hashable, Sendable {
        var id: TransactionID
        var decision: Decision
    }

    /// The largest number of commits in an entry, which then stays below ``Limits/entryBytesMax``.
    private static let commitsPerEntryMax = 1_024

    /// The end of the chosen log before the cut.
    var end: LogPosition
    /// The commits that the recovery appends, oldest first.
    var commits: [Commit]
    /// The version of the first appended command, above the whole log and above all commits.
    var base: Timestamp

    /// Returns the entries with ``commits``.
    func entries(after index: LogIndex, term: Term) -> [Entry] {
        var entries: [Entry] = []
        for start in stride(from: 0, to: commits.count, by: Mending.commitsPerEntryMax) {
            let some = commits[start...].prefix(Mending.commitsPerEntryMax)
            var batch = CommandBatchBuilder(clusterVersion: .safeDefaults)
            batch.append(steps: some.map { .commit($0.id, $0.decision) })
            entries.append(
                Entry(
                    index: (entries.last?.index ?? index).next, term: term, kind: .commands,
                    payload: batch.finish(base: base.advanced(by: UInt64(start)))))
        }
        return entries
    }
}

extension Mending {
    /// Layout: end index 8 · end term 8 · base 8 · count 4 · (id 24 · decision 9)…
    func encode(to writer: inout ByteWriter) {
        writer.identifier(end.index)
        writer.identifier(end.term)
        writer.identifier(base)
        writer.uint32(UInt32(commits.count))
        for commit in commits {
            commit.id.encode(to: &writer)
            commit.decision.encode(to: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        end = try reader.position()
        base = try reader.identifier(Timestamp.self)
        commits = []
        for _ in 0..<(try reader.count("commits", itemBytes: 33)) {
            commits.append(
                Commit(id: try TransactionID(from: &reader), decision: try Decision(from: &reader)))
        }
    }
}

extension RecoveryPlan.Tablet {
    /// Whether the recovery cuts the last entries of the chosen copy.
    package var isCut: Bool { chosenEnd != last }

    /// The number of open transactions that the recovery commits in this tablet.
    package var finishedCount: Int { mending?.commits.count ?? 0 }

    /// The end of the chosen log before the recovery.
    var chosenEnd: LogPosition { mending?.end ?? last }

    /// The entries that follow ``last``. The configuration comes last, so a replica that can win
    /// an election has the commits.
    var newEntries: [Entry] { commitEntries + [configurationEntry] }

    /// The entry with the new configuration, in which the voters are survivors.
    package var configurationEntry: Entry {
        Entry(
            index: (commitEntries.last?.index ?? last.index).next, term: term,
            kind: .configuration, payload: membership.encoded())
    }

    private var commitEntries: [Entry] { mending?.entries(after: last.index, term: term) ?? [] }
}
