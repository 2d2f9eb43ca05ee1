package import TenonCore

/// The time and the epoch of the cluster, as one node knows them.
package struct ClusterMoment: Hashable, Sendable {
    /// The time of the cluster, or of this machine while the cluster's time is unknown.
    package var time: WallTime
    /// Whether ``time`` is the time of the cluster (Rule S2).
    package var isAgreed: Bool
    /// The epoch of the node with the term of its pair; nil while the node reads its data folder.
    package var epoch: Epoch?
    /// The number of the node; nil while the node reads its data folder.
    package var node: NodeID?

    package init(time: WallTime, isAgreed: Bool = true, epoch: Epoch? = nil, node: NodeID? = nil) {
        self.time = time
        self.isAgreed = isAgreed
        self.epoch = epoch
        self.node = node
    }
}
