import TenonClient
import TenonCore

/// The load of the drill `everything`: one task for each kind of call, and two watches.
///
/// A task pauses at least as long as its last call has taken, so a slow machine gets less load.
struct MixedLoad: Sendable {
    /// The activities that must succeed again after each fault.
    static let steady: [MixedActivity] = [
        .transfer, .get, .scan, .reversedScan, .scanAtVersion, .rangeDeletion, .rangeTransaction,
        .lifetime, .lock,
    ]
    /// The mean pause between two calls of a task, in milliseconds.
    private static let pauseMilliseconds = 300
    /// The number of events after which the second watch starts again from its position.
    private static let eventsPerResume = 25

    let calls: MixedCalls
    /// The lease of the lock.
    let lease: TimeSpan

    private var journal: MixedJournal { calls.journal }

    /// Runs `body` under the calls, and then cancels the calls in flight.
    func run<Value>(seed: UInt64, around body: () async throws -> Value) async throws -> Value {
        journal.record { [lease] in $0.leases[MixedKeys.lock] = lease }
        let activities = MixedLoad.steady + [.transfer, .lock, .unknownOutcome]
        let pace = DrillLoad.Pace { last, random in
            let pause = Int.random(in: 0...2 * MixedLoad.pauseMilliseconds, using: &random)
            return .milliseconds(pause) + min(last, .seconds(1))
        }
        return try await DrillLoad.closed(clients: activities.count, seed: seed, pace: pace) {
            turn in
            let activity = activities[turn.client]
            do {
                if try await perform(activity, &turn.random) { journal.count(activity) }
            } catch {
                journal.note(error, of: activity.rawValue)
            }
        }.run(cancellingCalls: true, around: body)
    }

    /// Sends one call, and returns whether the call counts as the activity.
    private func perform(_ activity: MixedActivity, _ random: inout SeededGenerator) async throws
        -> Bool
    {
        let number = Int.random(in: 0..<MixedKeys.count, using: &random)
        let group = MixedKeys.allCases.randomElement(using: &random) ?? .account
        switch activity {
        case .transfer: return try await calls.write(transfer(&random)) != nil
        case .rangeTransaction: return try await calls.write(refill(&random)) != nil
        case .rangeDeletion: try await calls.delete(items(&random))
        case .get: try await calls.get(group[number])
        case .lifetime:
            let short = TimeSpan.milliseconds(.random(in: 1...2_000, using: &random))
            let lifetime = [short, short, .days(1), nil][Int(random.below(4))]
            try await calls.write([calls.newPut(MixedKeys.token[number], lifetime: lifetime)])
            return lifetime != nil
        case .lock:
            let step = calls.newPut(MixedKeys.account[number, "/guarded"])
            return try await calls.keyspace.withLock(
                MixedKeys.lock, lease: .milliseconds(lease.wholeMilliseconds)
            ) { try await calls.write([step], under: $0) != nil }
        case .unknownOutcome:
            // An abandoned transaction keeps its locks for a second, so these calls are rare.
            try await Task.sleep(for: .seconds(2))
            let steps = Bool.random(using: &random) ? transfer(&random) : refill(&random)
            try await calls.write(steps, timeout: .microseconds(250 << number))
            return false
        default:
            let atOneVersion = activity == .scanAtVersion
            try await calls.scan(
                number > 7 ? MixedKeys.all : group.range, limit: number + 2,
                isReversed: atOneVersion ? .random(using: &random) : activity == .reversedScan,
                atOneVersion: atOneVersion)
        }
        return true
    }

    private func transfer(_ random: inout SeededGenerator) -> [MixedHistory.Step] {
        let numbers = (0..<MixedKeys.count).shuffled(using: &random)
        let amount = Int64.random(in: 1...100, using: &random)
        return [
            .add(-amount, to: MixedKeys.account[numbers[0]]),
            .add(amount, to: MixedKeys.account[numbers[1]]),
            calls.newPut(MixedKeys.account[numbers[0], "/note"]),
        ]
    }

    /// Returns steps that delete a range of items, and then append and put items inside and outside
    /// the range. No deletion reaches the last number, so nothing is appended there.
    private func refill(_ random: inout SeededGenerator) -> [MixedHistory.Step] {
        let numbers = (0..<MixedKeys.count).shuffled(using: &random).prefix(5)
        let list = MixedKeys.item[Int.random(in: 0..<MixedKeys.count - 1, using: &random), "/"]
        return [.deleteRange(items(&random)), .append(Bytes("\(journal.nextTick())"), to: list)]
            + numbers.map { calls.newPut(MixedKeys.item[$0]) }
    }

    private func items(_ random: inout SeededGenerator) -> KeyInterval {
        let ends = (0..<MixedKeys.count).shuffled(using: &random).prefix(2).sorted()
        return KeyInterval(lower: MixedKeys.item[ends[0]], upper: MixedKeys.item[ends[1]])
    }

    // MARK: Watches

    /// Records the events of all keys, until each tablet has reported its end mark.
    func watch(after start: WatchPosition, inOrder: Bool) async {
        let activity = inOrder ? MixedActivity.watch : .resumedWatch
        var position = start
        var awaited = Set(MixedKeys.endMarks)
        while !Task.isCancelled, journal.wrongError == nil {
            do {
                let watch = try await calls.keyspace.watch(
                    ScanRange(), after: position, inOrder: inOrder)
                for try await event in watch.prefix(inOrder ? .max : MixedLoad.eventsPerResume) {
                    record(event, inOrder: inOrder)
                    position = event.position
                    for case .put(let key, _) in event.changes { awaited.remove(key) }
                    if awaited.isEmpty { return journal.count(activity) }
                }
            } catch {
                journal.note(error, of: activity.rawValue)
            }
            try? await Task.sleep(for: .milliseconds(MixedLoad.pauseMilliseconds))
        }
    }

    private func record(_ event: WatchEvent, inOrder: Bool) {
        let entry = (event.version, event.changes)
        guard inOrder else { return journal.record { $0.resumedEvents.append(entry) } }
        journal.record { $0.orderedEvents.append(entry) }
        for case .delete(let key) in event.changes where MixedKeys.token.range.contains(key) {
            journal.count(.expiry)
        }
    }
}
