internal import TenonCore

/// Sets the clocks back and forth during the whole load, so that leaders disagree about the time.
///
/// Versions come from the median of all clocks, which a single wrong clock does not move. But a node
/// knows its own clock at once, and the other clocks only from older samples. So while all clocks
/// keep changing, each node has another median. Besides, the frames to one node at a time are slow,
/// so this node takes the other clocks for earlier than they are, and learns of commits late.
final class ClockSkewer {
    private static let pause = TimeSpan.milliseconds(120)
    private static let slownessTime = TimeSpan.milliseconds(1_500)

    private unowned let cluster: SimulatedCluster
    private let errorMax: Int
    /// The error that this type has added to each host's clock, in ms.
    private var errors: [Int]
    /// The disturbance of the frames to one node.
    private var slowness: (number: Int, until: Instant)?
    private var draws: SeededGenerator

    /// - Parameter errorMax: the largest error of a clock in each direction, in ms.
    init(_ cluster: SimulatedCluster, errorMax: Int, seed: UInt64) {
        self.cluster = cluster
        self.errorMax = errorMax
        errors = cluster.hosts.map { _ in 0 }
        draws = SeededGenerator(seed: seed ^ 0x53E3_C10C)
    }

    /// Changes clocks until `end`, and then corrects them.
    func run(until end: Instant) {
        guard cluster.now + Self.pause < end else {
            for place in errors.indices { setError(0, at: place) }
            return endSlowness()
        }
        if slowness?.until ?? .zero <= cluster.now { moveSlowness() }
        let error = Int(draws.below(UInt64(2 * errorMax + 1))) - errorMax
        setError(error, at: Int(draws.below(UInt64(errors.count))))
        cluster.schedule(after: Self.pause) { [self] in run(until: end) }
    }

    private func moveSlowness() {
        endSlowness()
        var disturbance = Disturbance()
        disturbance.receiver = draws.pick(cluster.hosts).id
        disturbance.delayMax = .milliseconds(errorMax)
        slowness = (cluster.begin(disturbance), cluster.now + Self.slownessTime)
    }

    private func endSlowness() {
        if let ended = slowness.take() { cluster.endDisturbance(ended.number) }
    }

    private func setError(_ error: Int, at place: Int) {
        let step = error - exchange(&errors[place], with: error)
        cluster.hosts[place].clock.jump(byMilliseconds: Int64(step))
    }
}
