package import TenonChecker
internal import TenonCore

/// Clients that increment counters, by compare-and-set or by an equivalent transaction. At the end,
/// each counter must agree with the outcomes of its increments, even if answers were lost.
package struct CounterScript: WorkloadScript {
    package static let name = "counters"
    package static let clientCount = 3
    private static let keyCount = 2

    private let rooms: [KeyRoom]
    private var generator: SeededGenerator
    /// The counter that each client has read and increments next, by the index of the client.
    private var known: [(room: KeyRoom, key: Bytes, value: StoredValue?)?]
    private var tags = 0
    private var closingReads: [(room: KeyRoom, key: Bytes)] = []
    /// The number that was last read from each counter. After the closing reads, these are the
    /// final numbers.
    private var sums: [Bytes: Int] = [:]

    package init(rooms: [KeyRoom], seed: UInt64) {
        self.rooms = rooms
        generator = SeededGenerator(seed: seed)
        known = Array(repeating: nil, count: CounterScript.clientCount)
        for room in rooms {
            closingReads += (0..<CounterScript.keyCount).map { (room, room.key($0)) }
        }
    }

    package mutating func next(at place: Int) -> ScriptStep? {
        guard let counter = known[place] else {
            let room = generator.pick(rooms)
            let key = room.key(Int(generator.below(UInt64(CounterScript.keyCount))))
            return ScriptStep(.get(key: key), in: room)
        }
        known[place] = nil
        tags += 1
        // The tag makes the value unique to this increment.
        let value = Bytes("\((counter.value?.bytes.amount ?? 0) + 1) by \(tags)")
        let expect = counter.value.map { Condition.version($0.version) } ?? .absent
        guard generator.happens(percent: 40) else {
            return ScriptStep(
                .compareAndSet(key: counter.key, value: value, expect: expect), in: counter.room)
        }
        let transaction = Transaction(
            conditions: [KeyCondition(key: counter.key, condition: expect)],
            then: [.put(key: counter.key, value: value, condition: .none)],
            else: [.get(key: counter.key)])
        return ScriptStep(.transaction(transaction), in: counter.room)
    }

    package mutating func closingStep() -> ScriptStep? {
        closingReads.popLast().map { ScriptStep(.get(key: $0.key), in: $0.room) }
    }

    package mutating func ended(_ operation: HistoryOperation, at place: Int) {
        guard case .get(let key) = operation.action, let read = operation.read,
            let room = rooms.first(where: { key.array.starts(with: $0.prefix.array) })
        else { return }
        switch read {
        case .absent:
            known[place] = (room, key, nil)
            sums[key] = 0
        case .value(let bytes):
            let version = operation.version ?? .zero
            known[place] = (room, key, StoredValue(bytes: bytes, version: version))
            sums[key] = bytes.amount
        }
    }

    package func failures(in history: [HistoryOperation]) -> [CheckFailure] {
        // Without the final numbers, there is nothing to compare. The liveness check reports the
        // missing reads.
        guard closingReads.isEmpty else { return [] }
        let check = CounterCheck(CounterScript.increments(in: history)) { sums[$0] ?? 0 }
        return check.findings.filter { !$0.isExact }.map { finding in
            CheckFailure(
                .exactlyOnce,
                "counter \(finding.key) holds \(finding.actual), its increments allow "
                    + "\(finding.allowed)")
        }
    }

    /// Returns all increments with their results.
    private static func increments(in history: [HistoryOperation]) -> [CounterCheck.Increment] {
        history.compactMap { operation in
            switch operation.action {
            case .compareAndSet(let key, _, _):
                return CounterCheck.Increment(key: key, result: operation.result)
            case .transaction(let transaction):
                guard let key = transaction.conditions.first?.key else { return nil }
                let isRefused = operation.result == .ok && operation.succeeded != true
                return CounterCheck.Increment(
                    key: key, result: isRefused ? .fail : operation.result)
            case .get, .getMany, .put, .delete, .compareAndDelete, .scan, .deleteRange, .other:
                return nil
            }
        }
    }

}
