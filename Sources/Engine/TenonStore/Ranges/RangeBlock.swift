internal import TenonCore

/// The format of a table. The formats differ in the block of range tombstones, and in the index.
enum TableFormat: UInt16, Sendable {
    /// Sorted, disjoint fragments. n deletions that overlap can take n² versions. Little-endian:
    ///
    ///     4       number of fragments; for each fragment:
    ///     4 + …   lower prefixed key
    ///     4 + …   upper prefixed key
    ///     4       number of versions
    ///     8       each version, newest first
    case fragments = 1
    /// A list, from cluster version 4 on. Little-endian:
    ///
    ///     4       number of deletions; for each deletion:
    ///     8       version
    ///     1       whether the deletion hides entries of its own version
    ///     4 + …   lower prefixed key
    ///     4 + …   upper prefixed key; empty for an open end
    case deletions = 2
    /// The same list in a paged table (``TableIndex``), from cluster version 6 on.
    case paged = 3

    /// The oldest format that can hold `deletions` (Rule U1).
    init(for deletions: [RangeDeletion]) {
        self = deletions.allSatisfy(\.hidesOwnVersion) ? .fragments : .deletions
    }

    /// Returns the content of a range tombstone block.
    func encode(_ deletions: [RangeDeletion]) -> [UInt8] {
        guard self != .fragments else { return TableFormat.fragments(of: deletions.rejoined()) }
        var writer = ByteWriter()
        writer.uint32(UInt32(deletions.count))
        for deletion in deletions {
            writer.identifier(deletion.version)
            writer.flag(deletion.hidesOwnVersion)
            writer.lengthPrefixed(deletion.lower)
            writer.lengthPrefixed(deletion.upper == RangeDeletion.openEnd ? [] : deletion.upper)
        }
        return writer.take()
    }

    /// Reads the content of a range tombstone block.
    func decode(_ content: [UInt8]) throws(DecodingError) -> [RangeDeletion] {
        var reader = ByteReader(content)
        let deletions = self == .fragments ? try reader.fragments() : try reader.deletions()
        try reader.finish()
        return deletions
    }

    /// Cuts the deletions at each of their ends. No two deletions of a version touch.
    private static func fragments(of deletions: [RangeDeletion]) -> [UInt8] {
        let ends = deletions.flatMap { [($0.lower, $0.version), ($0.upper, $0.version)] }
            .sorted { compareKeys($0.0, $1.0) < 0 }
        var writer = ByteWriter()
        writer.uint32(0)
        var count: UInt32 = 0
        var open: Set<Timestamp> = []
        for ((lower, version), (upper, _)) in zip(ends, ends.dropFirst()) {
            if open.remove(version) == nil { open.insert(version) }
            guard lower != upper, !open.isEmpty else { continue }
            count += 1
            writer.lengthPrefixed(lower)
            writer.lengthPrefixed(upper)
            writer.uint32(UInt32(open.count))
            for version in open.sorted(by: >) { writer.identifier(version) }
        }
        writer.patch(uint32: count, at: 0)
        return writer.take()
    }
}

extension ByteReader {
    fileprivate mutating func deletions() throws(DecodingError) -> [RangeDeletion] {
        var deletions: [RangeDeletion] = []
        for _ in 0..<(try count("deletions", itemBytes: 17)) {
            let (version, hidesOwn) = (try identifier(Timestamp.self), try flag("own version"))
            let (lower, end) = (try bound("lower"), try bound("upper"))
            let upper = end.isEmpty ? RangeDeletion.openEnd : end
            guard compareKeys(lower, upper) < 0 else { throw .malformed("an empty deletion") }
            deletions.append(
                RangeDeletion(
                    lower: lower, upper: upper, version: version, hidesOwnVersion: hidesOwn))
        }
        return deletions
    }

    /// Joins the fragments of each deletion while it reads them, so the result stays small.
    fileprivate mutating func fragments() throws(DecodingError) -> [RangeDeletion] {
        var deletions: [RangeDeletion] = []
        var places: [Timestamp: Int] = [:]
        var end: [UInt8] = []
        for _ in 0..<(try count("fragments", itemBytes: 20)) {
            let (lower, upper, versions) = (try bound("lower"), try bound("upper"), try versions())
            guard compareKeys(end, lower) <= 0 else { throw .malformed("fragments overlap") }
            guard compareKeys(lower, upper) < 0, !versions.isEmpty else {
                throw .malformed("an empty fragment")
            }
            end = upper
            for version in versions {
                if let place = places[version], deletions[place].upper == lower {
                    deletions[place].upper = upper
                    continue
                }
                places[version] = deletions.count
                deletions.append(
                    RangeDeletion(
                        lower: lower, upper: upper, version: version, hidesOwnVersion: true))
            }
        }
        return deletions
    }

    private mutating func versions() throws(DecodingError) -> [Timestamp] {
        var versions: [Timestamp] = []
        for _ in 0..<(try count("versions", itemBytes: 8)) {
            let version = try identifier(Timestamp.self)
            if let last = versions.last, last <= version { throw .malformed("versions") }
            versions.append(version)
        }
        return versions
    }

    private mutating func bound(_ field: String) throws(DecodingError) -> [UInt8] {
        try lengthPrefixedBytes(field, atMost: StoreKey.boundBytesMax).array
    }
}

extension Memtable {
    /// The range deletions in a form that ``TableFormat/fragments`` can hold: each has a gap for
    /// every key that its transaction has written afterwards.
    ///
    /// - Complexity: O(entries).
    var deletionsWithGaps: [RangeDeletion] {
        guard !tombstones.isEmpty else { return [] }
        var written: [Timestamp: ArraySlice<[UInt8]>] = [:]
        for deletion in tombstones.deletions { written[deletion.version] = [] }
        var entry = CursorEntry()
        var state = seek(&entry, to: [], .newest)
        while state == .entry {
            written[entry.version]?.append(entry.key)
            state = advance(&entry)
        }
        var parts: [RangeDeletion?] = []
        for var deletion in tombstones.deletions.rejoined() {
            deletion.hidesOwnVersion = true
            var lower: [UInt8]?
            while let key = written[deletion.version]?.first, compareKeys(key, deletion.upper) < 0 {
                written[deletion.version]?.removeFirst()
                parts.append(deletion.clipped(from: lower, to: key))
                lower = key + [0]
            }
            parts.append(deletion.clipped(from: lower, to: nil))
        }
        return parts.compactMap { $0 }
    }
}
