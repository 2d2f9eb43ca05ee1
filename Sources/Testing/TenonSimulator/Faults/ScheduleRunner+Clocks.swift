internal import TenonCore
internal import TenonWire

/// Faults of clocks. Each function begins a fault, and returns the action that ends it.
extension ScheduleRunner {
    func jump(_ node: Int, _ step: Int) -> () -> Void {
        cluster.host(node).clock.jump(byMilliseconds: Int64(step))
        return { [self] in cluster.host(node).clock.jump(byMilliseconds: -Int64(step)) }
    }

    func shift(
        _ target: FaultTarget, _ step: Int, isAccepted: Bool, _ lasts: Int
    ) -> () -> Void {
        let nodes = nodes(of: target)
        for node in nodes { cluster.host(node).clock.jump(byMilliseconds: Int64(step)) }
        if isAccepted { acceptClock(after: .milliseconds(lasts / 2)) }
        return { [self] in
            for node in nodes { cluster.host(node).clock.jump(byMilliseconds: -Int64(step)) }
            if isAccepted { acceptClock(after: .seconds(2)) }
        }
    }

    /// Lets an operator accept the clocks' time at the first running node.
    private func acceptClock(after span: TimeSpan) {
        cluster.schedule(after: span) { [self] in
            guard let host = cluster.hosts.first(where: \.isRunning) else { return }
            checker.noteClockAccepted()
            cluster.acceptedTime = max(cluster.acceptedTime, Timestamp(cluster.wallTime(of: host)))
            cluster.send(.acceptClock, to: Int(host.id.rawValue))
        }
    }

    func drift(_ node: Int, _ pace: Int) -> () -> Void {
        cluster.host(node).clock.drift(perMillion: Int64(pace), from: cluster.now)
        return { [self] in
            cluster.host(node).clock.drift(perMillion: 0, from: cluster.now)
        }
    }
}
