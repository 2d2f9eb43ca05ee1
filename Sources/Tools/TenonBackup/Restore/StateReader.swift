import TenonCore

/// Merges the parts of a plan into the values that were current at its version, in the order of
/// keys.
final class StateReader {
    struct Record: Hashable, Sendable {
        var key: Bytes
        var value: Bytes
        /// The end of the value's lifetime; nil if the value does not expire.
        var due: Timestamp?
    }

    /// A list of files in the order of keys.
    private struct Run {
        var id: PartID
        var isBase: Bool
        var firstKey: Bytes
        var reader: RunReader
    }

    private struct OpenRun: HeapElement {
        let key: Bytes
        let run: Run

        func precedes(_ other: OpenRun) -> Bool { key < other.key }
    }

    private struct Deletion: HeapElement {
        let version: Timestamp
        let end: Bytes?

        func precedes(_ other: Deletion) -> Bool { version > other.version }
    }

    /// The memory for the buffers of all runs, in bytes.
    private static let bufferBytes = 256 << 20
    /// The number of open runs whose smallest buffers fill this memory.
    static let runsMax = bufferBytes / (3 * RunWriter.frameBytes)

    private let version: Timestamp
    private let keys: KeyInterval
    /// The ranges from the current key on.
    private var bases: ArraySlice<(keys: KeyInterval, chain: Coverage.Chain)>
    /// The runs that begin after the current key. The last one begins first.
    private var waiting: [Run] = []
    /// The runs with a current item, by its key.
    private var open = Heap<OpenRun>()
    /// The deletions of ranges that begin at or before the current key, the newest first.
    private var deletions = Heap<Deletion>()

    /// - Parameters:
    ///   - keys: the keys of the records.
    ///   - readers: the number of readers that share the memory for buffers.
    init(
        _ plan: RestorePlan, in target: any BackupTarget, keys: KeyInterval = .everything,
        oneOf readers: Int = 1
    ) {
        (version, self.keys) = (plan.version, keys)
        bases = plan.bases[...]
        let parts = plan.parts.filter { !$0.part.keys.clipped(to: keys).isEmpty }
        let count = readers * parts.reduce(1) { $0 + 1 + $1.part.notes.count }
        let readBytes = min(
            max(StateReader.bufferBytes / count, 2 * RunWriter.frameBytes), 16 << 20)
        for (id, part) in parts {
            for files in [part.values] + part.notes where !files.isEmpty {
                let reader = RunReader(files, keys: part.keys, readBytes: readBytes, in: target)
                waiting.append(
                    Run(id: id, isBase: part.isBase, firstKey: part.keys.lower, reader: reader))
            }
        }
        waiting.sort { $0.firstKey > $1.firstKey }
    }

    /// Returns the next record; nil after the last one.
    func next() async throws -> Record? {
        while let key = try await nextKey(), keys.upper.map({ key < $0 }) ?? true {
            // Earlier keys are read, too, because a deletion of a range can begin there.
            if let record = try await record(of: key), key >= keys.lower { return record }
        }
        return nil
    }

    /// Returns the lowest key that any run has left.
    private func nextKey() async throws -> Bytes? {
        while let run = waiting.last, open.first.map({ run.firstKey <= $0.key }) ?? true {
            waiting.removeLast()
            try await advance(run)
        }
        return open.first?.key
    }

    private func advance(_ run: Run) async throws {
        try await run.reader.advance()
        if let item = run.reader.current { open.insert(OpenRun(key: item.key, run: run)) }
    }

    /// Takes all items of a key. Returns nil if the key had no value.
    private func record(of key: Bytes) async throws -> Record? {
        bases = bases.drop { !$0.keys.contains(key) }
        guard let chain = bases.first?.chain else { preconditionFailure("no base has \(key)") }
        var newest: BackupItem?
        var dues: [Timestamp: Timestamp] = [:]
        while let next = open.first, next.key == key, let item = next.run.reader.current {
            let run = open.removeFirst().run
            try await advance(run)
            guard item.version <= version else { continue }
            switch item.content {
            case .expiry(let due): dues[item.version] = due
            case .deleteRange(let end): deletions.insert(Deletion(version: item.version, end: end))
            case .put, .delete:
                let counts = run.isBase ? run.id == chain.base : item.version > chain.baseVersion
                if counts, item.version > newest?.version ?? .zero { newest = item }
            }
        }
        while let end = deletions.first?.end, end <= key { deletions.removeFirst() }
        // A write survives a deletion of its own version, because that deletion came first.
        guard let newest, case .put(let value) = newest.content,
            deletions.first?.version ?? .zero <= max(newest.version, chain.baseVersion)
        else { return nil }
        return Record(key: key, value: value, due: dues[newest.version])
    }
}
