internal import TenonCore

/// A message as a consumer has read it: under a waiting key, or under a leased key that is due.
struct QueuedMessage: Sendable {
    let key: Bytes
    let value: Bytes
    let stamp: TupleKey.Part
    /// The attempts so far.
    let attempts: Int

    /// An upper bound of the size of the steps that move the message, in bytes.
    var movedBytes: Int { value.count + QueueBatch.operationsPerMessage * (key.count + 256) }
}

/// A message that a consumer has claimed.
struct HeldMessage: Sendable {
    let message: QueuedMessage
    /// The leased key, which counts one further attempt.
    let key: Bytes
    /// The time after which the consumer gives the message back, instead of starting its handler.
    let startsBy: Instant
}

/// The bounds of a transaction that moves or deletes several messages.
enum QueueBatch {
    /// The conditions and steps that a message needs at most.
    static let operationsPerMessage = 5
    /// The largest number of messages.
    static let countMax = Limits.transactionOperationsMax / operationsPerMessage

    /// Returns an upper bound of the size of the steps that delete the keys of a job, in bytes.
    static func bytesToDelete(_ keys: [Bytes]) -> Int { keys.reduce(0) { $0 + $1.count + 64 } }

    /// Removes and returns the first elements that fit into one transaction, but at least one.
    static func take<Element>(
        from elements: inout ArraySlice<Element>, atMost limit: Int = countMax,
        bytes: (Element) -> Int
    ) -> [Element] {
        var (batch, total) = ([Element](), 0)
        while let next = elements.first, batch.count < min(limit, countMax) {
            total += bytes(next)
            guard batch.isEmpty || total <= Limits.transactionBytesMax / 2 else { break }
            batch.append(elements.removeFirst())
        }
        // A slice keeps its removed elements in memory.
        elements = Array(elements)[...]
        return batch
    }
}
