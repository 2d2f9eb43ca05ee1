internal import TenonCore
internal import TenonWire

/// The bytes that a link sends at the end of the turn.
///
/// The small requests of one kind for one tablet share a ``RequestBatch``. No request waits for a
/// batch to fill, and no write passes an earlier write to its tablet.
struct Outbox {
    /// The number of batches that can be open together.
    private static let openMax = 32
    /// The largest capacity that an empty outbox reserves, in bytes.
    private static let bytesKept = 64 << 10

    /// The finished frames.
    var frames = ByteWriter()
    /// The open batches, and behind them empty ones that keep their memory.
    private var batches: [RequestBatchBuilder] = []
    private var openCount = 0

    /// Adds a request to the batch for its header. `write` appends the payload.
    @inline(__always)
    mutating func batch(
        _ id: RequestID, _ kind: RequestBatch.Kind, _ header: RequestHeader,
        _ write: (inout ByteWriter) -> Void
    ) {
        let place = openBatch(kind, header)
        batches[place].append(id, timeoutMilliseconds: header.timeoutMilliseconds, write)
        batches[place].finishIfFull(into: &frames)
    }

    private mutating func openBatch(_ kind: RequestBatch.Kind, _ header: RequestHeader) -> Int {
        for place in 0..<openCount where batches[place].header.tablet == header.tablet {
            let open = batches[place].header
            guard batches[place].kind.isWrite == kind.isWrite, open.generation == header.generation,
                open.epoch == header.epoch, open.keyspace == header.keyspace
            else { continue }
            if batches[place].kind != kind {
                batches[place].finish(into: &frames)
                batches[place].kind = kind
            }
            return place
        }
        if openCount == Self.openMax { closeBatches() }
        if openCount == batches.count { batches.append(RequestBatchBuilder(kind, header: header)) }
        batches[openCount].kind = kind
        batches[openCount].header = header
        openCount += 1
        return openCount - 1
    }

    /// Moves the open batches to ``frames``.
    mutating func closeBatches(isAlwaysBatch: Bool = false) {
        for place in 0..<openCount {
            batches[place].finish(into: &frames, isAlwaysBatch: isAlwaysBatch)
        }
        openCount = 0
    }

    /// Moves the collected writes for a tablet to ``frames``, so that a later write cannot pass them.
    mutating func finishWrites(for tablet: TabletID) {
        for place in 0..<openCount
        where batches[place].header.tablet == tablet && batches[place].kind.isWrite {
            batches[place].finish(into: &frames)
        }
    }

    /// Removes and returns all bytes.
    mutating func take(isAlwaysBatch: Bool) -> [UInt8] {
        closeBatches(isAlwaysBatch: isAlwaysBatch)
        let bytes = frames.take()
        // The next turn will probably send a similar amount. An outbox that grows from zero copies
        // its bytes about five times.
        frames = ByteWriter(capacity: min(bytes.count, Self.bytesKept))
        return bytes
    }
}
