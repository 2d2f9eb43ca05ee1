package import TenonCore

/// The time, the logic version and the epoch of the cluster, as one node knows them.
package struct ClusterMoment: Hashable, Sendable {
    /// The time of the cluster, or of this machine while the cluster's time is unknown.
    package var time: WallTime
    /// Whether ``time`` is the time of the cluster (Rule S2).
    package var isAgreed: Bool
    /// The logic version in force.
    package var logic: LogicVersion
    /// The epoch of the node; nil while the node reads its data folder.
    package var epoch: Epoch?

    package init(
        time: WallTime, isAgreed: Bool = true, logic: LogicVersion = .first, epoch: Epoch? = nil
    ) {
        self.time = time
        self.isAgreed = isAgreed
        self.logic = logic
        self.epoch = epoch
    }
}
