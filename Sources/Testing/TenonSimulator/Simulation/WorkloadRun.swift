internal import TenonCore
internal import TenonWire

/// Runs a workload: sends the calls that the workload chooses, and returns the results to the
/// workload.
final class WorkloadRun {
    let workload: any Workload
    private let cluster: SimulatedCluster
    private let clients: [SimulatedClient]
    private let pauseMax: TimeSpan
    /// The planned start of each client's next call, by the index of the client. If the previous
    /// call takes longer, the next call starts later.
    private var dueAt: [Instant]
    private var generator: SeededGenerator
    private var isClosing = false
    private var isDone: [Bool]
    /// Calls that ended with an answer.
    private(set) var answered = 0
    /// Calls that ended.
    private(set) var ended = 0
    /// Calls with an unknown outcome.
    private(set) var unknown = 0

    /// - Parameter rate: Calls per second of all clients together, if all answers come at once.
    init(
        _ workload: any Workload, _ cluster: SimulatedCluster, rate: Int, seed: UInt64,
        shared: SharedClient? = nil
    ) {
        self.workload = workload
        self.cluster = cluster
        clients = (0..<workload.clientCount).map { place in
            // Each run has eager clients and sessions of `Dispatch`, whatever its setting is.
            var manners = cluster.options.clients
            if place.isMultiple(of: 2) || shared != nil { manners.takesWelcomedTime = true }
            manners.isEager = place > 0
            let client = cluster.makeClient(manners)
            client.shared = shared
            return client
        }
        generator = SeededGenerator(seed: seed ^ 0xC11E_2775)
        dueAt = Array(repeating: .zero, count: clients.count)
        isDone = Array(repeating: false, count: clients.count)
        // The longest time between the starts of two calls of a client. The average is half as
        // long.
        pauseMax = TimeSpan.seconds(2) * clients.count / max(1, rate)
    }

    func begin() { for place in clients.indices { pause(place) } }

    /// Ends the load. The clients finish their calls, and the workload may then read the keys that
    /// it wants to check.
    func close() {
        isClosing = true
        for place in clients.indices where clients[place].isIdle { start(place) }
    }

    var isOver: Bool { isClosing && isDone.allSatisfy(\.self) }

    private func pause(_ place: Int) {
        let span = TimeSpan(nanoseconds: 1 + generator.below(pauseMax.nanoseconds))
        // A client that waited long for an answer catches up on only a part of its missed calls.
        dueAt[place] = max(dueAt[place], cluster.now.earlier(by: pauseMax * 2)) + span
        cluster.schedule(after: dueAt[place].since(cluster.now)) { [weak self] in
            guard let self, !isClosing else { return }
            start(place)
        }
    }

    private var moment: WorkloadMoment {
        WorkloadMoment(
            now: cluster.now, wallTime: cluster.wallTime, isClosing: isClosing,
            startCount: cluster.startCount, acceptedTime: cluster.acceptedTime)
    }

    private func start(_ place: Int) {
        guard let call = workload.next(for: clients[place], at: place, moment) else {
            return isClosing ? isDone[place] = true : pause(place)
        }
        let sentAt = cluster.now
        clients[place].start(
            call.body, tablet: call.tablet, within: call.timeout, at: call.rank,
            generation: call.generation
        ) { [weak self] result in
            self?.finish(call, place, sentAt, result)
        }
    }

    private func finish(
        _ call: WorkloadCall, _ place: Int, _ sentAt: Instant, _ result: CallResult
    ) {
        ended += 1
        switch result {
        case .answer: answered += 1
        case .unknown: unknown += 1
        case .notApplied: break
        }
        workload.ended(call, at: place, sentAt: sentAt, result, moment)
        if isClosing { start(place) } else { pause(place) }
    }
}

extension Instant {
    /// Returns the time `span` before this time, but at least zero.
    fileprivate func earlier(by span: TimeSpan) -> Instant {
        Instant(nanoseconds: nanoseconds - min(nanoseconds, span.nanoseconds))
    }
}
