package import TenonCore
internal import TenonDispatch
internal import TenonWire

extension TenonClient {
    /// The clock of all deadlines.
    package static var now: Instant { ClientLoop.now }

    /// Returns the cluster's time, and waits until a node has stated it.
    @inline(__always)
    func clusterTime(_ deadline: Instant) async throws(TenonError) -> Timestamp {
        while true {
            let time = loop.clusterTime
            guard time == .zero else { return time }
            try await Keyspace.pause(.milliseconds(20))
            _ = try await describe(deadline: deadline)
        }
    }

    /// Returns the cluster's time, and the logic version in force.
    package func timeAndLogic(timeout: Duration?) async throws(TenonError)
        -> (time: WallTime, logic: LogicVersion)
    {
        let deadline = deadline(after: timeout)
        let logic = try await directory(deadline: deadline).logic.inForce
        return (try await clusterTime(deadline).wallTime, logic)
    }

    /// Checks the logic version, because older programs cannot even decode new requests (Rule U1).
    func require(_ needed: LogicVersion, for feature: String, _ deadline: Instant)
        async throws(TenonError)
    {
        var logic = try await directory(deadline: deadline).logic.inForce
        for _ in 0..<Dispatch.directoriesToCheck where logic < needed {
            logic = try await describe(deadline: deadline).logic.inForce
        }
        guard logic < needed else { return }
        throw TenonError(
            .invalid, .notApplied,
            "\(feature) needs logic version \(needed), and the cluster has \(logic): upgrade all "
                + "nodes, then run `tenon upgrade finish`")
    }
}
