import TenonCore
import TenonKV
import TenonStore
import TenonWaiting
import TenonWire

/// The work on the requests of a batch that share a waiter (Rule Q8).
///
/// Their common answer is an ``AnswerBatch``, which reaches the connection as a document.
extension Tablet {
    /// The size of an answer from which the remaining gets continue alone, in bytes. Each of them
    /// then respects the memory of its client.
    private static let batchAnswerBytesMax = 64 << 10

    /// The number of gets that may leave a batch before the rest follows without a look-up. With a
    /// cold cache, each of these look-ups would be in vain.
    private static let batchMissesMax = 8

    /// The most bytes of values that a transaction returns in a common answer: a few sums. The gate
    /// decides whether the client has memory for more.
    private static let batchResultBytesMax = 64

    /// Returns the common answer of applied writes; nil if they need single answers.
    ///
    /// - Parameter first: the version of the first command.
    func commonAnswer(to waiter: RequestWaiter, _ outcomes: ArraySlice<Outcome>, first: Timestamp)
        -> Answer?
    {
        guard let members = waiter.members, !waiter.meter.wantsDetails(of: waiter) else {
            return nil
        }
        guard waiter.kind == .put else {
            return commonAnswer(toTransactions: members, outcomes, first: first)
        }
        var writer = AnswerBatch.begin(.puts, of: id, at: first, capacity: 8 * members.count)
        for index in members.indices {
            // A repeated put has the version of its first run.
            guard case .written(let version) = outcomes[outcomes.startIndex + index],
                version.rawValue == first.rawValue + UInt64(index) || isPlanted(.batchSharesOutcome)
            else { return nil }
            writer.identifier(members[index].id)
        }
        return .document(Bytes(writer.take()))
    }

    private func commonAnswer(
        toTransactions members: [RequestBatch.Member], _ outcomes: ArraySlice<Outcome>,
        first: Timestamp
    ) -> Answer? {
        var writer = AnswerBatch.begin(
            .transactions, of: id, at: first, capacity: 32 * members.count)
        for (member, outcome) in zip(members, outcomes) {
            switch outcome {
            case .transaction, .voted:
                guard outcome.valueBytes <= Tablet.batchResultBytesMax else { return nil }
            default: return nil
            }
            writer.identifier(member.id)
            outcome.encode(to: &writer)
        }
        return .document(Bytes(writer.take()))
    }

    /// Looks up confirmed gets, whose keys are in `body`. A get that fails or must wait leaves the
    /// batch, and continues as a single read.
    ///
    /// - Returns: the answer to the gets that remain in `read`; nil if none remains.
    func lookUpBatch(_ read: inout PendingRead, keysIn body: Bytes) -> Answer? {
        let members = read.waiter.members ?? []
        prefetch(members, keysIn: body)
        let blocks = noBlocks
        let isSlow = read.waiter.meter.wantsDetails(of: read.waiter)
        let hasLocks = machine.hasOpenTransactions
        var writer = AnswerBatch.begin(
            .gets, of: id, at: machine.lastVersion, capacity: 128 * members.count)
        // Nil while all gets remain.
        var kept: [RequestBatch.Member]?
        for (place, member) in members.enumerated() {
            let key = body[member.payload]
            let misses = place - (kept?.count ?? place)
            if !isSlow, misses < Tablet.batchMissesMax, writer.count < Tablet.batchAnswerBytesMax,
                !hasLocks || machine.lowestVote(writing: [key]) == nil
                    || isPlanted(.batchChecksFirstLock) && place > 0,
                machine.encodeNewest(key, for: member.id, blocks: blocks, to: &writer)
            {
                kept?.append(member)
                continue
            }
            kept = kept ?? Array(members[..<place])
            var single = read
            single.waiter = read.waiter.single(member)
            single.question = .get(key, at: nil)
            single.deadline = read.waiter.arrivedAt + member.timeout
            reads.enqueue(single)
        }
        if let kept {
            guard !kept.isEmpty else { return nil }
            read.waiter.keep(kept)
        }
        return .document(Bytes(writer.take()))
    }

    private func prefetch(_ gets: [RequestBatch.Member], keysIn body: Bytes) {
        guard gets.count >= UpcomingKeys.countMin else { return }
        var keys = UpcomingKeys(expecting: gets.count)
        for get in gets { keys.add(read: body[get.payload]) }
        store.prefetch(keys)
    }
}
