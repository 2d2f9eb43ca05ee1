import TenonCore

/// The parts from which one keyspace is restored at a version.
struct RestorePlan: Sendable {
    let version: Timestamp
    /// For each range of keys, the newest values that are not above ``version``. The ranges are
    /// sorted, and cover all keys.
    let bases: [(keys: KeyInterval, chain: Coverage.Chain)]
    /// The parts with these values, and with the changes from there to ``end``.
    let parts: [(id: PartID, part: Part)]
    /// The version up to which the parts have all changes.
    let end: Timestamp

    /// Returns nil if the catalog lacks values or changes.
    ///
    /// - Parameter withLaterChanges: whether the changes go on to the last round, or to a gap.
    init?(
        _ keyspace: KeyspaceID, at version: Timestamp, in catalog: Catalog,
        withLaterChanges: Bool = false
    ) {
        let spans = catalog.coverage(of: keyspace, upTo: version).spans
        let bases = spans.compactMap { span in span.chain.map { (keys: span.keys, chain: $0) } }
        guard bases.count == spans.count, bases.allSatisfy({ $0.chain.through >= version }) else {
            return nil
        }
        let end = withLaterChanges ? bases.map(\.chain.through).min() ?? version : version
        func isNeeded(_ part: Part, _ id: PartID) -> Bool {
            guard let after = part.after?.wrappedValue else {
                return bases.contains { $0.chain.base == id }
            }
            return after < end
                && bases.contains {
                    $0.chain.baseVersion < part.through && !$0.keys.clipped(to: part.keys).isEmpty
                }
        }
        var parts: [(id: PartID, part: Part)] = []
        for (number, manifest) in catalog.manifests.enumerated() {
            for (place, part) in manifest.parts.enumerated() where part.keyspace == keyspace {
                let id = PartID(manifest: number, part: place)
                if isNeeded(part, id) { parts.append((id, part)) }
            }
        }
        self.version = version
        self.bases = bases
        self.parts = parts
        self.end = end
    }

    var files: [StoredFile] { parts.flatMap(\.part.files) }

    /// Divides all keys into up to `count` ranges of about equal size, for separate readers.
    ///
    /// A file can be read only from its start, so each range may read a part again. There are
    /// fewer ranges if this would add more than a quarter to the reads, or too many buffers.
    ///
    /// - Parameter runsMax: the number of lists of files that all readers may have open.
    func ranges(atMost count: Int, runsMax: Int = RunMerge.runsMax) -> [KeyInterval] {
        let sizes = parts.map { _, part in
            (part: part, bytes: part.files.reduce(0) { $0 + $1.bytes })
        }
        let values = sizes.filter(\.part.isBase).sorted { $0.part.keys.lower < $1.part.keys.lower }
        let total = sizes.reduce(0) { $0 + $1.bytes }
        let valueBytes = values.reduce(0) { $0 + $1.bytes }
        for count in stride(from: count, to: 1, by: -1) {
            var (borders, passed) = ([Bytes()], 0)
            for (part, bytes) in values where bytes > 0 {
                let isDue = (passed + bytes / 2) * count >= valueBytes * borders.count
                if isDue, passed > 0, borders.count < count, part.keys.lower != borders.last {
                    borders.append(part.keys.lower)
                }
                passed += bytes
            }
            let ranges = borders.indices.map {
                KeyInterval(lower: borders[$0], upper: borders.dropFirst($0 + 1).first)
            }
            var (read, runs) = (0, 0)
            for (part, bytes) in sizes {
                let readers = ranges.count { !$0.clipped(to: part.keys).isEmpty }
                read += bytes * readers
                // A reader opens the parts of a full copy one after the other.
                if !part.isBase { runs += (1 + part.notes.count) * readers }
            }
            if read <= total + total / 4, runs + ranges.count <= runsMax { return ranges }
        }
        return [.everything]
    }
}
