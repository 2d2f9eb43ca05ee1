internal import TenonChecker
internal import TenonCore
internal import TenonWire

/// Writes values with and without a lifetime, which outlast splits and merges (Rule S12).
///
/// A value must stay until its own lifetime ends. After the load, all values with a lifetime must
/// vanish. Each key has one client, which leaves the key after a write of unknown outcome.
final class LifetimeWorkload: Workload {
    static let name = "lifetimes"
    private static let keysPerClient = 8
    private static let lifetimeMillisecondsMax: UInt64 = 2_000

    /// A key with its last acknowledged value.
    private struct Slot {
        let tablet: TabletID
        var key: Bytes
        var value: Bytes?
        /// Nil for a permanent value.
        var due: Timestamp?
    }

    let clientCount = 2

    /// The keys of each client. The last one is in use.
    private var slots: [[Slot]] = [[], []]
    /// The last write of each client.
    private var writes: [Int: (value: Bytes, lifetime: TimeSpan?)] = [:]
    private var draws: SeededGenerator
    private var values = ValueMaker("l")
    private var closingEnd: Instant?
    private var found: [CheckFailure] = []

    init(_ parameters: WorkloadParameters) {
        draws = SeededGenerator(seed: parameters.seed)
        for room in KeyRoom.rooms(of: Self.name, in: parameters) {
            for number in 0..<Self.keysPerClient * clientCount {
                slots[number % clientCount].append(Slot(tablet: room.tablet, key: room.key(number)))
            }
        }
    }

    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment) -> WorkloadCall?
    {
        if moment.isClosing {
            closingEnd = closingEnd ?? moment.now + Simulation.livenessBound
        } else {
            slots[place].shuffle(using: &draws)
        }
        guard found.isEmpty, let slot = slots[place].last else { return nil }
        guard !moment.isClosing, draws.happens(percent: 40) else {
            return WorkloadCall(.get(key: slot.key, at: nil), tablet: slot.tablet)
        }
        let value = values.next(using: &draws)
        let span = TimeSpan.milliseconds(1 + Int(draws.below(Self.lifetimeMillisecondsMax)))
        let expires = draws.happens(percent: 70)
        writes[place] = (value, expires ? span : nil)
        let put: Operation =
            expires
            ? .putExpiring(key: slot.key, value: value, lifetime: span)
            : .put(key: slot.key, value: value, condition: .none)
        let body = client.write(.transaction(Transaction(conditions: [], then: [put])))
        return WorkloadCall(body, tablet: slot.tablet)
    }

    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        guard var slot = slots[place].popLast() else { return }
        switch (call.body, result) {
        case (.write, .answer(.outcome(.transaction(let version, true, _), _))):
            slot.value = writes[place]?.value
            slot.due = writes[place]?.lifetime.map { Timestamp(version.wallTime.later(by: $0)) }
        case (.write, .notApplied): break
        case (.write, _):
            slot = Slot(tablet: slot.tablet, key: Bytes(slot.key.array + Array("+".utf8)))
        case (_, .answer(.value(let value, let point))):
            if value == nil, let due = slot.due, due <= point.version {
                (slot.value, slot.due) = (nil, nil)
            }
            if value?.bytes != slot.value {
                let text =
                    "at \(point.version), a read finds \(value?.bytes ?? "nothing") in \(slot)"
                found.append(CheckFailure(.valuesStay, text))
            }
            if moment.isClosing, slot.due == nil { return }
        default: break
        }
        slots[place].append(slot)
        if let closingEnd, moment.now > closingEnd {
            found.append(CheckFailure(.valuesEnd, "long after the load, \(slot) gets \(result)"))
        }
    }

    func failures(in sections: KeySections) -> [CheckFailure] { found }
}
