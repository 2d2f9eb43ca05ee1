import TenonCore

/// Items in the order of keys, from files or from a cluster.
protocol ItemRun: AnyObject {
    /// The item at the reader's place; nil before the first ``advance()``, and at the end.
    var current: BackupItem? { get }
    func advance() async throws
}

/// Merges runs by their keys. The items of one key come in no order.
struct RunMerge {
    struct Run {
        /// The part whose values the run has; nil if the run has changes.
        var base: PartID?
        var firstKey: Bytes
        var reader: any ItemRun
    }

    private struct OpenRun: HeapElement {
        let key: Bytes
        let run: Run

        func precedes(_ other: OpenRun) -> Bool { key < other.key }
    }

    /// The memory for the buffers of all runs, in bytes.
    private static let bufferBytes = 256 << 20
    /// The number of open runs whose smallest buffers fill this memory.
    static let runsMax = bufferBytes / (3 * RunWriter.frameBytes)

    /// Returns the smallest memory that a merge needs for the changes among `parts`, in bytes.
    static func bytes(forChangesOf parts: [Part]) -> Int {
        var sum = 0
        for part in parts where !part.isBase {
            for files in [part.values] + part.notes {
                let bytes = files.reduce(0) { $0 + $1.bytes }
                sum += min(2 * bytes, 3 * RunWriter.frameBytes)
            }
        }
        return sum
    }

    private let end: Bytes?
    /// The runs that begin after the current key. The last one begins first.
    private var waiting: [Run]
    /// The runs with a current item, by its key.
    private var open = Heap<OpenRun>()

    /// Merges the items of `keys`. Some earlier items come, too, because a deletion of a range can
    /// begin there.
    ///
    /// - Parameter readers: the number of merges that share the memory for buffers.
    init(
        _ all: [(id: PartID, part: Part)], in target: any BackupTarget, keys: KeyInterval,
        oneOf readers: Int = 1
    ) {
        let parts = all.filter { !$0.part.keys.clipped(to: keys).isEmpty }
        let count = readers * parts.reduce(1) { $0 + 1 + $1.part.notes.count }
        let readBytes = min(max(Self.bufferBytes / count, 2 * RunWriter.frameBytes), 16 << 20)
        var runs: [Run] = []
        for (id, part) in parts {
            let lists = [(part.values, keys.lower)] + part.notes.map { ($0, Bytes()) }
            for (files, wanted) in lists where !files.isEmpty {
                let reader = RunReader(
                    files, keys: part.keys, from: wanted, readBytes: readBytes, in: target)
                runs.append(
                    Run(base: part.isBase ? id : nil, firstKey: part.keys.lower, reader: reader))
            }
        }
        self.init(runs, upTo: keys.upper)
    }

    init(_ runs: [Run], upTo end: Bytes?) {
        waiting = runs.sorted { $0.firstKey > $1.firstKey }
        self.end = end
    }

    /// Adds runs before the first ``nextKey()``.
    mutating func add(_ runs: [Run]) { self = RunMerge(waiting + runs, upTo: end) }

    /// Returns the lowest key that any run has left; nil at the end.
    mutating func nextKey() async throws -> Bytes? {
        while let run = waiting.last, open.first.map({ run.firstKey <= $0.key }) ?? true {
            waiting.removeLast()
            try await advance(run)
        }
        guard let key = open.first?.key, end.map({ key < $0 }) ?? true else { return nil }
        return key
    }

    /// Takes an item of the lowest key; nil if this key is no longer `key`.
    mutating func take(_ key: Bytes) async throws -> (item: BackupItem, base: PartID?)? {
        guard let next = open.first, next.key == key, let item = next.run.reader.current else {
            return nil
        }
        try await advance(open.removeFirst().run)
        return (item, next.run.base)
    }

    private mutating func advance(_ run: Run) async throws {
        try await run.reader.advance()
        if let item = run.reader.current { open.insert(OpenRun(key: item.key, run: run)) }
    }
}
