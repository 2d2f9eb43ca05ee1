package import TenonChecker
package import TenonCore
internal import TenonWire

/// A bank whose tellers all adjust the same few accounts, often up to their bounds (Rule S14).
///
/// Each transfer also writes a receipt. After the load, the receipts show which transfers with an
/// unknown outcome have run, so ``PaydayBooks`` knows every balance at every version.
package final class PaydayWorkload: Workload {
    package static let name = "payday"
    private static let tellers = 10
    private static let (reader, watcher) = (tellers, tellers + 1)
    private static let receiptsPerRead = 16

    private typealias Order = (transfer: PaydayBooks.Transfer, receipt: Bytes)

    package let clientCount = PaydayWorkload.watcher + 1

    private let parameters: WorkloadParameters
    private let rooms: [KeyRoom]
    private let accounts: [Bytes]
    /// The highest balance. Under a low bound, many transfers wait or fail.
    private let bound: Int64
    private var generator: SeededGenerator
    private var books = PaydayBooks()
    private var running: [Int: (order: Order, script: ScriptedTransaction)] = [:]
    /// The transfers with an unknown outcome.
    private var doubtful: [Order] = []
    /// The accounts that were not read after the load, and the clients that still work.
    private var unread: [Bytes]
    private var working = Set(0...PaydayWorkload.watcher)
    private var watched: [Bytes: Timestamp] = [:]
    private var stuck: CheckFailure?
    private var count: UInt64 = 0
    private var newestVersion = Timestamp.zero

    package init(_ parameters: WorkloadParameters) {
        self.parameters = parameters
        rooms = Array(KeyRoom.rooms(of: PaydayWorkload.name, in: parameters).prefix(3))
        accounts = rooms.flatMap { (0..<2).map($0.key) }
        unread = accounts
        generator = SeededGenerator(seed: parameters.seed)
        bound = generator.pick([100, 400, 2_000])
    }

    // MARK: Calls

    package func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?
    {
        if running[place] == nil {
            guard !moment.isClosing else { return closingCall(at: place) }
            guard place < PaydayWorkload.tellers else { return read(at: place) }
            beginTransfer(at: place, moment)
        }
        return running[place]?.script.nextCall(of: client, moment, &generator)
    }

    private func read(at place: Int) -> WorkloadCall {
        let key = generator.pick(accounts)
        let isStale = place == PaydayWorkload.watcher || generator.happens(percent: 80)
        let body: RequestBody =
            place == PaydayWorkload.reader
            ? .get(key: key, at: nil, staleness: isStale ? .any : .none)
            : .watch(WatchRequest(from: key, to: Bytes(key.array + [0x21]), after: watched[key]))
        return WorkloadCall(
            body, tablet: parameters.tablet(holding: key), timeout: .milliseconds(600),
            rank: isStale ? Int(generator.below(8)) : nil)
    }

    /// Begins a transfer, or a deposit that succeeds while its account is less than half full.
    private func beginTransfer(at place: Int, _ moment: WorkloadMoment) {
        count += 1
        let (keys, amount) = (accounts.shuffled(using: &generator), 1 + Int64(generator.below(20)))
        var additions = [
            Addition(key: keys[0], amount: -amount, lowest: 0).shared,
            Addition(key: keys[1], amount: amount, highest: bound).shared,
        ]
        if count <= 20 || generator.happens(percent: 1) {
            additions = [Addition(key: keys[0], amount: bound / 8, highest: bound / 2).shared]
        }
        if generator.happens(percent: 3) { additions[0].isShared = false }
        let receipt = (rooms.first { keys[0].starts(with: $0.prefix) } ?? rooms[0]).receipt(
            Int(count))
        let steps =
            additions.map(Operation.add) + [.put(key: receipt, value: "paid", condition: .none)]
        let script = ScriptedTransaction(
            Transaction(conditions: [], then: steps), number: count, after: newestVersion,
            at: place, seed: parameters.seed, moment)
        running[place] = ((.init(additions: additions, sentAt: moment.now), receipt), script)
    }

    /// After the load, the last client reads all accounts, and then the doubtful receipts.
    private func closingCall(at place: Int) -> WorkloadCall? {
        guard working == [place] else {
            working.remove(place)
            return nil
        }
        guard stuck == nil, let key = unread.last ?? doubtful.first?.receipt else { return nil }
        let tablet = parameters.tablet(holding: key)
        let receipts = doubtful.map(\.receipt).filter { parameters.tablet(holding: $0) == tablet }
        let body: RequestBody =
            unread.popLast().map { .get(key: $0, at: nil) }
            ?? .getMany(keys: Array(receipts.prefix(PaydayWorkload.receiptsPerRead)), at: nil)
        return WorkloadCall(body, tablet: tablet, timeout: Simulation.livenessBound)
    }

    // MARK: Results

    package func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        switch (call.body, result) {
        case (.write, _):
            guard running[place]?.script.ended(result, now: moment.now, &generator) == true,
                let (order, script) = running.removeValue(forKey: place)
            else { return }
            note(order, script.operation)
        case (.get(let key, _, let staleness), .answer(.value(let value, let point))):
            let start = staleness == .none ? sentAt : nil
            books.reads.append(.init(key: key, value: value, version: point.version, sentAt: start))
        case (.watch(let request), .answer(.changes(let batch))):
            if let after = request.after { books.watches.append((request.from, after, batch)) }
            watched[request.from] = batch.through
        case (.watch(let request), .notApplied(let refusal?)) where refusal.reason == .historyGone:
            watched[request.from] = nil
        case (.getMany(let keys, _, _), .answer(.values(let values, _))):
            for (key, value) in zip(keys, values) { resolve(key, value) }
        case _ where call.timeout == Simulation.livenessBound:
            stuck = CheckFailure(.liveness, "\(call.body) fails at the end: \(result)")
        default: break
        }
    }

    private func note(_ order: Order, _ operation: HistoryOperation) {
        guard let version = operation.version, let succeeded = operation.succeeded else {
            if operation.result == .unknown { doubtful.append(order) }
            return
        }
        var transfer = order.transfer
        (transfer.version, transfer.succeeded) = (version, succeeded)
        transfer.answeredAt = operation.answeredAt
        books.transfers.append(transfer)
        newestVersion = max(newestVersion, version)
    }

    private func resolve(_ receipt: Bytes, _ value: StoredValue?) {
        guard let place = doubtful.firstIndex(where: { $0.receipt == receipt }) else { return }
        var transfer = doubtful.remove(at: place).transfer
        guard let value else { return }
        transfer.version = value.version
        books.transfers.append(transfer)
    }

    package func failures(in sections: KeySections) -> [CheckFailure] {
        guard stuck == nil, doubtful.isEmpty, running.isEmpty else {
            return [stuck ?? CheckFailure(.liveness, "the outcomes of some transfers stay unknown")]
        }
        return books.failures()
    }
}
