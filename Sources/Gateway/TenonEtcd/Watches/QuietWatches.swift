import TenonCore
import TenonWire

/// Bookmarks: the proof that open watches had no event in the revisions that `--history` has dropped.
///
/// A client resumes a watch after its last event, however old that is. With this row, every later
/// gateway can continue such a watch. Any other compaction makes the row invalid.
struct QuietWatches: Hashable {
    /// The size of the row beyond which further watches are left out.
    private static let bytesMax = 1 << 20

    /// The first watchable revision when the row was written.
    private var end: Int64 = -1
    /// For each encoded filter, the revision from which no change before `end` matches.
    private var starts: [Bytes: Int64] = [:]

    init() {}

    /// Takes watches that have got all their events before the revision `end`.
    init(_ watchers: some Sequence<Watcher>, before end: Int64) {
        self.end = end
        var bytes = 0
        for watcher in watchers where watcher.quietFrom < end && bytes < Self.bytesMax {
            let name = Self.name(of: watcher.filter)
            if starts[name] == nil { bytes += name.count + 12 }
            starts[name] = min(starts[name] ?? end, watcher.quietFrom)
        }
    }

    var isEmpty: Bool { starts.isEmpty }

    /// Whether a watch from `revision` misses nothing if it begins at the first watchable revision.
    func covers(_ filter: EventFilter, from revision: Int64, _ head: HeadRow) -> Bool {
        end == head.firstWatchable && starts[Self.name(of: filter)] ?? end <= revision
    }

    private static func name(of filter: EventFilter) -> Bytes {
        var writer = ByteWriter()
        for flag in [filter.wantsPuts, filter.wantsDeletions, filter.span.isSingle] {
            writer.flag(flag)
        }
        writer.lengthPrefixed(filter.span.lower)
        writer.raw(filter.span.upper ?? Bytes())
        return Bytes(writer.take())
    }
}

extension QuietWatches: WireValue {
    /// Layout: end 8 · (filter · start 8)…
    func encode(to writer: inout ByteWriter) {
        writer.int64(end)
        for (name, start) in starts {
            writer.lengthPrefixed(name)
            writer.int64(start)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        end = try reader.counter()
        while !reader.isAtEnd {
            let name = try reader.lengthPrefixedBytes("filter", atMost: Self.bytesMax)
            starts[name] = try reader.int64()
        }
    }
}
