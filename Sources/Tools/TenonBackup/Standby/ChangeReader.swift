import TenonCore

/// A write that brings a standby's keyspace closer to the primary's.
enum ReplayedChange: Sendable {
    case put(StateReader.Record)
    case delete(Bytes)
    case deleteRange(KeyInterval)
}

/// Folds the changes between two versions into one write for each key, in the order of keys. The
/// deletion of a range precedes the keys that were written after it.
final class ChangeReader {
    private let after: Timestamp
    /// The versions of the items that count.
    private let versions: ClosedRange<Timestamp>
    private var items: RunMerge
    private var fold: ValueFold
    private var waiting: [ReplayedChange] = []

    /// - Parameter isAfterRound: whether a round ends at `after`. An older item in the parts is then
    ///   a repetition, which does no harm, or a late write (Rule B12).
    init(
        _ parts: [(id: PartID, part: Part)], after: Timestamp, isAfterRound: Bool,
        through: Timestamp,
        in target: any BackupTarget
    ) {
        let start = isAfterRound ? .zero : after
        self.after = after
        versions = start.next...through
        items = RunMerge(parts, in: target, keys: .everything)
        let held = Coverage.Chain(base: .held, baseVersion: start, since: start, through: through)
        fold = ValueFold(at: through, bases: [(.everything, held)])
    }

    /// Returns the next write; nil after the last one.
    func next() async throws -> ReplayedChange? {
        while waiting.isEmpty, let key = try await items.nextKey() {
            fold.begin(key)
            var isWritten = false
            while let (item, _) = try await items.take(key) {
                guard versions.contains(item.version) else { continue }
                fold.add(item, from: nil)
                switch item.content {
                case .put, .delete: isWritten = true
                // An older deletion can reach keys whose later writes the parts lack.
                case .deleteRange(let end) where item.version > after:
                    waiting.append(.deleteRange(KeyInterval(lower: key, upper: end)))
                case .deleteRange, .expiry: break
                }
            }
            let record = fold.record(of: key)
            guard isWritten, record != nil || !isPlanted(.followerSkipsDeletions) else { continue }
            waiting.append(record.map(ReplayedChange.put) ?? .delete(key))
        }
        return waiting.isEmpty ? nil : waiting.removeFirst()
    }
}
