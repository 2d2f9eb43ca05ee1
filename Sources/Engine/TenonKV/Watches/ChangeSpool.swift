package import TenonCore
package import TenonStore

/// A part of a watch's backlog in a temporary file, sorted by versions (Rule S11).
///
/// The spool is an external sort. One walk through the store finds the puts and deletes in the
/// order of keys. Each *run* of them is sorted by versions, and written in small chunks. A batch
/// then reads only the chunks with its versions:
///
///     run 1, keys a to h    | v1 … v20 | v21 … v43 | v44 … v60 |
///     run 2, keys h to z    | v2 … v18 | v19 … v39 | v41 … v58 |
package struct ChangeSpool: Sendable {
    private struct Chunk {
        let versions: ClosedRange<Timestamp>
        /// The size of the changes.
        let bytes: Int
        let place: ScratchFile.Place
    }

    /// The number of batches that a spool is planned for at most, and of the chunks of a run. A
    /// batch reads a chunk of each run in vain, which is as much again as the batch itself.
    static let batchesMax = 256
    private static let chunkBytesMin = 512

    private let interval: KeyInterval
    private let after: Timestamp
    let through: Timestamp
    /// The size of a batch and of a run, in bytes.
    private let batchBytes: Int
    private var file: ScratchFile
    /// The chunks, in the order of their runs.
    private var chunks: [Chunk] = []
    /// The size of all changes, which is more than their space on the disk.
    package private(set) var changeBytes = 0

    /// Begins an empty spool for the changes above `after`, up to the closed version `through`.
    init(
        in store: Store, of interval: KeyInterval, after: Timestamp, through: Timestamp,
        batchBytes: Int
    ) {
        self.interval = interval.compacted()
        self.after = after
        self.through = through
        self.batchBytes = batchBytes
        file = ScratchFile(of: store)
    }

    /// The approximate memory of the spool, in bytes.
    package var bytes: Int { chunks.count * MemoryLayout<Chunk>.stride }

    /// Whether the spool has the first changes of `interval` above `version`.
    package func covers(_ interval: KeyInterval, after version: Timestamp) -> Bool {
        interval == self.interval && (after..<through).contains(version)
    }

    /// Adds the next changes in the order of the store. Blocks the thread.
    fileprivate mutating func append(run: [VersionedChange]) throws(StoreError) {
        // The sort is stable, so the keys of a version stay in order.
        let parts = divided(run.sorted { $0.version < $1.version })
        let contents = parts.map { part in
            var writer = ByteWriter()
            part.encode(to: &writer)
            return writer.take()
        }
        for (part, place) in zip(parts, try file.append(contents)) {
            let bytes = part.changes.reduce(0) { $0 + $1.byteCount }
            let versions = part.changes[0].version...part.through
            chunks.append(Chunk(versions: versions, bytes: bytes, place: place))
            changeBytes += bytes
        }
    }

    /// Divides changes into chunks. A large change stands alone, so that no batch reads it in vain.
    private func divided(_ changes: [VersionedChange]) -> [ChangeBatch] {
        let bytesMax = max(batchBytes / Self.batchesMax, Self.chunkBytesMin)
        var parts: [ChangeBatch] = []
        var bytes = 0
        for change in changes {
            if parts.isEmpty || bytes + change.byteCount > bytesMax {
                parts.append(ChangeBatch(through: change.version))
                bytes = 0
            }
            parts[parts.count - 1].changes.append(change)
            parts[parts.count - 1].through = change.version
            bytes += change.byteCount
        }
        return parts
    }

    /// Returns about a batch of the puts and deletes above `version`. Blocks the thread.
    fileprivate func batch(after version: Timestamp) throws(StoreError) -> ChangeBatch {
        let later = chunks.filter { $0.versions.upperBound > version }
        var missing = batchBytes
        let last = later.sorted { $0.versions.upperBound < $1.versions.upperBound }.first {
            missing -= $0.bytes
            return missing < 0
        }
        var batch = ChangeBatch(through: last?.versions.upperBound ?? through)
        let wanted = version.next...batch.through
        for chunk in later where chunk.versions.overlaps(wanted) {
            if isPlanted(.spoolSkipsChunk), chunk.versions.upperBound > batch.through { continue }
            var reader = ByteReader(try file.read(chunk.place))
            do throws(DecodingError) {
                let changes = try ChangeBatch(from: &reader).changes
                batch.changes += changes.filter { wanted.contains($0.version) }
            } catch {
                throw .damaged(file: "the backlog of a watch", reason: "\(error)")
            }
        }
        batch.changes.sort { $0.version < $1.version }
        return batch
    }
}

/// The work on a ``ChangeSpool`` that the event loop leaves to another thread (Rule S9).
package enum SpoolJob: Sendable {
    case write(run: [VersionedChange], to: ChangeSpool)
    case read(after: Timestamp, from: ChangeSpool)

    /// The result, for ``BacklogScan/resume(after:_:)``.
    package enum Outcome: Sendable {
        case written(ChangeSpool)
        case read(ChangeBatch)
        /// The spool is useless, but the store is not affected.
        case failed(StoreError)
    }

    /// Does the work. Blocks the thread.
    package func run() -> Outcome {
        do throws(StoreError) {
            switch self {
            case .write(let run, var spool):
                try spool.append(run: run)
                return .written(spool)
            case .read(let version, let spool): return .read(try spool.batch(after: version))
            }
        } catch {
            return .failed(error)
        }
    }
}
