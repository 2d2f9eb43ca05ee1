import TenonCore

/// Admission control: holds back the requests that would stall their batch, while the others pass.
///
/// A request waits until the index has learnt its ranges, at one page for each turn. A write also
/// waits for a journal that it would otherwise have to complete.
struct WaitingRoom {
    private struct Entry {
        let submission: Submission
        var spans: ArraySlice<KeySpan>
        /// How far the first span is learnt. It only rises, so the wait ends despite evictions.
        var position = Bytes()
    }

    /// The number of keys in a range from which a write may need a journal of its own.
    private static let manyKeys = 1_000

    private var entries: [Entry] = []

    var isEmpty: Bool { entries.isEmpty }

    /// Returns the old and new requests that can run. No write may wait for its commit.
    mutating func admit(_ new: [Submission], to store: RevisionStore) async throws -> [Submission] {
        if isEmpty, store.head.journalParts == 0, new.allSatisfy(\.use.ranges.isEmpty) {
            return new
        }
        entries += new.map { Entry(submission: $0, spans: $0.use.ranges[...]) }
        var (ready, waiting, served): ([Submission], [Entry], [Entry]) = ([], [], [])
        var mayLearn = true
        for var entry in entries where !entry.submission.caller.isGone {
            let hadChance = mayLearn
            while let span = entry.spans.first {
                if let gap = store.index.use(span, from: entry.position) {
                    guard exchange(&mayLearn, with: false) else { break }
                    let next = try await store.learn(from: gap.from, to: gap.to, for: span)
                    if let next, span.upper.map({ next < $0 }) ?? true {
                        entry.position = next
                        continue
                    }
                }
                (entry.spans, entry.position) = (entry.spans.dropFirst(), Bytes())
            }
            if entry.spans.isEmpty, !Self.meetsJournal(entry.submission.use, store) {
                ready.append(entry.submission)
            } else if hadChance, !mayLearn {
                served.append(entry)
            } else {
                waiting.append(entry)
            }
        }
        entries = waiting + served
        return ready
    }

    /// Removes all requests. They can run without the wait, only more slowly.
    mutating func removeAll() -> [Submission] { exchange(&entries, with: []).map(\.submission) }

    private static func meetsJournal(_ use: KeyUse, _ store: RevisionStore) -> Bool {
        guard use.writes, store.head.journalParts > 0 else { return false }
        return use.records.contains { store.view.journaled($0.row) != nil }
            || use.ranges.contains { store.index.count(in: $0) ?? 0 >= manyKeys }
    }
}
