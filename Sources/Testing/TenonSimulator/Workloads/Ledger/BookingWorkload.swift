package import TenonChecker
package import TenonCore
internal import TenonWire

/// Clerks who scan the bookings of a day in some tablets, and then add a booking (Rule S10).
///
/// No two bookings have the same key. So only the scanned ranges order two clerks of the same day,
/// and a phantom shows as a cycle.
package final class BookingWorkload: Workload {
    package static let name = "bookings"
    private static let attemptsPerDay: UInt64 = 12

    /// The work of a client on one booking.
    private struct Clerk {
        let number: UInt64
        var transaction: Transaction
        /// The ranges that the clerk still has to scan. The last one is next.
        var unread: [KeyInterval]
        var commit: ScriptedTransaction?
    }

    package let clientCount = 5

    private let parameters: WorkloadParameters
    private let rooms: [KeyRoom]
    private var generator: SeededGenerator
    private var operations: [HistoryOperation] = []
    private var clerks: [Int: Clerk] = [:]
    private var count: UInt64 = 0
    private var newestVersion = Timestamp.zero

    package init(_ parameters: WorkloadParameters) {
        self.parameters = parameters
        rooms = KeyRoom.rooms(of: BookingWorkload.name, in: parameters)
        generator = SeededGenerator(seed: parameters.seed)
    }

    package func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?
    {
        guard clerks[place]?.commit != nil || !moment.isClosing else { return nil }
        var clerk = clerks[place] ?? beginBooking()
        defer { clerks[place] = clerk }
        if let range = clerk.unread.last {
            var scan = ScanRequest(from: range.lower, to: range.upper, limit: Limits.scanItemsMax)
            scan.holdsHistory = false
            return WorkloadCall(
                .scan(scan), tablet: parameters.tablet(holding: range.lower), timeout: .seconds(2))
        }
        if clerk.commit == nil {
            clerk.commit = ScriptedTransaction(
                clerk.transaction, number: clerk.number, after: newestVersion, at: place,
                seed: ~parameters.seed, moment)
        }
        return clerk.commit?.nextCall(of: client, moment, &generator)
    }

    private func beginBooking() -> Clerk {
        count += 1
        let day = Array("\(count / BookingWorkload.attemptsPerDay)/".utf8)
        let prefixes = rooms.map { Bytes($0.prefix.array + day) }
        let scanned = prefixes.shuffled(using: &generator).prefix(1 + Int(generator.below(2)))
            .sorted().map { KeyInterval(lower: $0, upper: $0.prefixSuccessor) }
        let key = Bytes(generator.pick(prefixes).array + Array("\(count)".utf8))
        let transaction = Transaction(
            conditions: [KeyCondition(key: key, condition: .absent)], scanned: scanned,
            then: [.put(key: key, value: Bytes("booking \(count)"), condition: .none)])
        return Clerk(number: count, transaction: transaction, unread: scanned)
    }

    package func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        switch (call.body, result) {
        case (.write, _):
            guard clerks[place]?.commit?.ended(result, now: moment.now, &generator) == true,
                let operation = clerks.removeValue(forKey: place)?.commit?.operation
            else { return }
            newestVersion = max(newestVersion, operation.version ?? .zero)
            operations.append(operation)
        // If the page is incomplete, the tablet must find the other bookings as phantoms.
        case (_, .answer(.page(let items, _, _))):
            clerks[place]?.unread.removeLast()
            clerks[place]?.transaction.conditions += items.map {
                KeyCondition(key: $0.key, condition: .value($0.value.bytes))
            }
        default: clerks[place] = nil
        }
    }

    package func failures(in sections: KeySections) -> [CheckFailure] {
        TransactionCheck.violation(in: operations).map { [CheckFailure(.noCycles, $0)] } ?? []
    }
}
