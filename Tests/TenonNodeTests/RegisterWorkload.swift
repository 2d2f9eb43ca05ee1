import TenonChecker

@testable import TenonSimulator
internal import TenonCore
internal import TenonWire

/// Clients that read, write, compare-and-set and delete a few keys, with the history of their
/// results.
///
/// Each client has one call under way at a time, and pauses for a random time between two calls.
final class RegisterWorkload {
    private let cluster: SimulatedCluster
    private let clients: [SimulatedClient]
    private let keys: [Bytes]
    private var generator: SeededGenerator
    private var nextValue: UInt64 = 1
    /// The latest version of each key that each client has seen. The next compare-and-set of the
    /// client expects this version.
    private var seen: [[Timestamp?]]
    /// Whether the workload is ending, so that clients start no further calls.
    private(set) var isEnding = false
    private(set) var history: [HistoryOperation] = []

    private static let pause = TimeSpan.milliseconds(2)...TimeSpan.milliseconds(60)
    private static let timeout = TimeSpan.seconds(4)

    /// Starts `clientCount` clients that use `keyCount` keys, spread over all tablets.
    init(_ cluster: SimulatedCluster, clientCount: Int, keyCount: Int, seed: UInt64) {
        self.cluster = cluster
        clients = (0..<clientCount).map { _ in cluster.makeClient() }
        keys = (0..<keyCount).map { Bytes("\(Character(Unicode.Scalar(UInt8(48 + $0 * 9)))) key") }
        generator = SeededGenerator(seed: seed)
        seen = Array(repeating: Array(repeating: nil, count: keyCount), count: clientCount)
        for client in clients.indices { next(client) }
    }

    /// Ends the workload, and waits for the calls under way.
    func end() {
        isEnding = true
        _ = cluster.run(within: .seconds(10)) { clients.allSatisfy(\.isIdle) }
    }

    private func next(_ worker: Int) {
        let pause = RegisterWorkload.pause
        let width = pause.upperBound.nanoseconds - pause.lowerBound.nanoseconds
        let delay = TimeSpan(nanoseconds: pause.lowerBound.nanoseconds + generator.below(width))
        cluster.schedule(after: delay) { [weak self] in
            guard let self, !isEnding else { return }
            start(worker)
        }
    }

    private func start(_ worker: Int) {
        let place = Int(generator.below(UInt64(keys.count)))
        let key = keys[place]
        let expect = seen[worker][place].map(Condition.version) ?? .absent
        let action: HistoryOperation.Action =
            switch generator.below(10) {
            case 0..<4: .get(key: key)
            case 4..<7: .put(key: key, value: makeValue())
            case 7..<9: .compareAndSet(key: key, value: makeValue(), expect: expect)
            default: .delete(key: key)
            }
        var operation = HistoryOperation(action, by: worker, at: cluster.now)
        clients[worker].start(
            action.body(for: clients[worker]), tablet: cluster.tablet(holding: key),
            within: RegisterWorkload.timeout
        ) { [weak self] result in
            guard let self else { return }
            if case .answer(.outcome(.refused, _)) = result {
                preconditionFailure("a register write came to \(result)")
            }
            operation.note(result, now: cluster.now)
            if operation.read != nil { seen[worker][place] = operation.version }
            history.append(operation)
            next(worker)
        }
    }

    /// Makes a value that no other write has.
    private func makeValue() -> Bytes {
        nextValue += 1
        return Bytes("value \(nextValue)")
    }

}
