internal import TenonChecker
internal import TenonCore
internal import TenonWire

/// Additions and adjustments over several tablets, which must keep each lifetime (Rules S12, S14).
///
/// Each room has a number that expires long after the run, and a permanent number. A client first
/// makes sure that the expiring numbers exist. Then it adds and reads in turn.
final class SumLifetimeWorkload: Workload {
    static let name = "sums"
    private static let lifetime = TimeSpan.seconds(86_400)

    let clientCount = 3

    private let parameters: WorkloadParameters
    private let expiring: [Bytes]
    private let permanent: [Bytes]
    private var generator: SeededGenerator
    private var running: [Int: ScriptedTransaction] = [:]
    /// The clients that have seen a commit, and so know that the expiring numbers exist.
    private var opened: Set<Int> = []
    private var count: UInt64 = 0
    private var newest = Timestamp.zero
    private var found: CheckFailure?

    init(_ parameters: WorkloadParameters) {
        self.parameters = parameters
        let rooms = KeyRoom.rooms(of: Self.name, in: parameters).prefix(3)
        expiring = rooms.map { $0.key(0) }
        permanent = rooms.map { $0.key(1) }
        generator = SeededGenerator(seed: parameters.seed)
    }

    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment) -> WorkloadCall?
    {
        if running[place] == nil {
            guard !moment.isClosing, found == nil else { return nil }
            if opened.contains(place), generator.happens(percent: 50) {
                let key = generator.pick(expiring + permanent)
                return WorkloadCall(
                    .lifetime(key: key, staleness: .none), tablet: parameters.tablet(holding: key))
            }
            count += 1
            let additions = opened.contains(place) ? plainAdditions() : openingAdditions
            running[place] = ScriptedTransaction(
                Transaction(conditions: [], then: additions.map(Operation.add)), number: count,
                after: newest, at: place, seed: parameters.seed, moment)
        }
        return running[place]?.nextCall(of: client, moment, &generator)
    }

    private var openingAdditions: [Addition] {
        expiring.map { key in
            var addition = Addition(key: key, amount: 1)
            addition.lifetime = Self.lifetime
            addition.keepsLifetime = true
            return addition
        }
    }

    /// Returns additions and adjustments that say nothing about a lifetime.
    private func plainAdditions() -> [Addition] {
        let keys = (expiring + permanent).shuffled(using: &generator)
        return keys.prefix(1 + Int(generator.below(3))).map { key in
            let addition = Addition(key: key, amount: 1)
            return generator.happens(percent: 70) ? addition.shared : addition
        }
    }

    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        if case .lifetime(let key, _) = call.body { return check(key, result) }
        guard running[place]?.ended(result, now: moment.now, &generator) == true,
            let version = running.removeValue(forKey: place)?.operation.version
        else { return }
        opened.insert(place)
        newest = max(newest, version)
    }

    private func check(_ key: Bytes, _ result: CallResult) {
        guard case .answer(.document(let bytes)) = result else { return }
        let read = try? LifetimeAnswer(decoding: bytes)
        let mustExpire = expiring.contains(key)
        guard read == nil || (read?.remainingMilliseconds != nil) != mustExpire else { return }
        found = CheckFailure(
            mustExpire ? .valuesEnd : .valuesStay,
            "additions have left \(key) \(mustExpire ? "without" : "with") a lifetime")
    }

    func failures(in sections: KeySections) -> [CheckFailure] { found.map { [$0] } ?? [] }
}
