internal import TenonCore
internal import TenonNode
internal import TenonRaft
internal import TenonReplica

/// Waits for the most critical moment of a membership change: a leader has just left a joint
/// configuration.
///
/// The strike at this moment has two parts:
/// - The old voters lose power, so that they know only the content of their disks.
/// - A network cut separates the old voters from the leader and the new voters, which are a
///   majority of the new configuration.
///
/// The strike tests Rule C4. If a configuration took effect only at its commit, both sides would
/// have a majority of their own (Ongaro's thesis, section 4.1).
struct Ambush {
    /// The two sides of a strike.
    struct Strike {
        /// The old voters except the leader, by number of the host.
        var losers: [Int]
        /// The leader and the new voters, by number of the host.
        var others: [Int]

        /// All directions between the two sides.
        var ways: [FaultWay] { FaultWay.between(losers, and: others) }
    }

    /// The time between two looks at the cluster, which is shorter than the delay of a message.
    static let pace = TimeSpan.microseconds(200)
    /// How long an ambush waits for its moment.
    static let patience = TimeSpan.seconds(6)
    /// How long the old voters are without power.
    static let downFor = TimeSpan.milliseconds(200)
    /// How long the network cut lasts.
    static let partedFor = TimeSpan.seconds(4)

    /// The joint configurations that leaders had at the last look.
    private var joint: [TabletID: Membership] = [:]

    /// Returns the strike if its moment has come, and nil otherwise.
    mutating func look(at cluster: SimulatedCluster) -> Strike? {
        for host in cluster.hosts {
            guard let node = host.node else { continue }
            for place in 0..<node.probeCount {
                let probe = node.probe(place)
                guard probe.role == .leader else { continue }
                if let strike = look(at: probe, of: cluster) { return strike }
            }
        }
        return nil
    }

    private mutating func look(at probe: TabletProbe, of cluster: SimulatedCluster) -> Strike? {
        guard !probe.membership.isJoint else {
            joint[probe.tablet] = probe.membership
            return nil
        }
        guard let before = joint.removeValue(forKey: probe.tablet) else { return nil }
        let losers = before.outgoing.filter { $0.replica != probe.replica }
        let others = probe.membership.incoming.filter { member in
            member.replica == probe.replica || !before.outgoing.contains(member)
        }
        guard probe.membership.hasQuorum({ voter in others.contains { $0.replica == voter } })
        else { return nil }
        return Strike(
            losers: losers.compactMap { cluster.host(of: $0.node)?.number },
            others: others.compactMap { cluster.host(of: $0.node)?.number })
    }

}
