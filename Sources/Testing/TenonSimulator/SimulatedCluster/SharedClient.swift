internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// One ``Dispatch`` for the small requests of all workloads, as in a program with many tasks.
///
/// Its turns are long, so that calls meet in batches although the load is light (Rule Q8).
final class SharedClient {
    private unowned let cluster: SimulatedCluster
    private let loop: SimulatedClientLoop
    private let turn: TimeSpan
    private var gathered: [(call: Call, completion: (CallEnd) -> Void)] = []

    init(_ cluster: SimulatedCluster, turn: TimeSpan) {
        (self.cluster, self.turn) = (cluster, turn)
        loop = SimulatedClientLoop(
            cluster, isEager: true, hasBalancer: false, seed: cluster.options.seed)
    }

    /// Whether a call can join a batch, and has the time to wait for the next turn.
    func takes(_ call: Call, within timeout: TimeSpan) -> Bool {
        call.batchKind != nil && call.firstLink == nil && timeout > turn * 2
            && !cluster.areClientsPatient
    }

    /// Starts a call in the next turn.
    func submit(_ call: Call, _ completion: @escaping (CallEnd) -> Void) {
        gathered.append((call, completion))
        guard gathered.count == 1 else { return }
        cluster.schedule(after: turn) { [weak self] in
            guard let self else { return }
            let calls = exchange(&gathered, with: [])
            loop.submit(together: calls.map(\.call)) { calls[$0].completion($1) }
        }
    }
}
