package import TenonCore

/// The time and the logic version of the cluster, as one node knows them.
package struct ClusterMoment: Hashable, Sendable {
    /// The time of the cluster, or of this machine while the cluster's time is unknown.
    package var time: WallTime
    /// Whether ``time`` is the time of the cluster (Rule S2).
    package var isAgreed: Bool
    /// The logic version in force.
    package var logic: LogicVersion

    package init(time: WallTime, isAgreed: Bool = true, logic: LogicVersion = .first) {
        (self.time, self.isAgreed, self.logic) = (time, isAgreed, logic)
    }
}
