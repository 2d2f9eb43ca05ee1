import TenonCore
import TenonWire

/// Revisions in which a watch has had no event.
struct Silence {
    let filter: EventFilter
    let start: Int64
    /// The first revision about which nothing is known.
    let end: Int64

    /// An estimate of the memory.
    fileprivate var footprint: Int { 256 + filter.span.byteCount }
}

/// The silences of watches whose streams have broken.
///
/// They keep their bookmarks until a compaction passes the break. So a quiet watch has as much time
/// to return as a busy one.
struct AbsentWatches {
    /// The memory beyond which the older half is forgotten.
    private static let bytesMax = 16 << 20

    private var silences: [Silence] = []
    private var bytes = 0

    var newestFirst: [Silence] { silences.reversed() }

    mutating func add(_ silence: Silence) {
        guard silence.start < silence.end else { return }
        silences.append(silence)
        bytes += silence.footprint
        if bytes > Self.bytesMax { keep(silences.suffix(silences.count / 2)) }
    }

    mutating func forget(before revision: Int64) { keep(silences.filter { $0.end >= revision }) }

    private mutating func keep(_ kept: [Silence]) {
        (silences, bytes) = (kept, kept.reduce(0) { $0 + $1.footprint })
    }
}

/// Bookmarks: the proof that watches had no event in the revisions that `--history` has dropped.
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

    /// Takes the silences that reach the revision `end`, the most important first.
    init(_ silences: [Silence], before end: Int64) {
        self.end = end
        var bytes = 0
        for silence in silences
        where silence.start < end && end <= silence.end && bytes < Self.bytesMax {
            let name = Self.name(of: silence.filter)
            if starts[name] == nil { bytes += name.count + 12 }
            starts[name] = min(starts[name] ?? end, silence.start)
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
