package import TenonCore
import TenonWire

/// The probable leaders of tablets.
package struct TabletPlaces {
    /// The node from which each tablet has last sent a message.
    private var leaders: [TabletID: NodeID] = [:]

    mutating func forget(_ tablet: TabletID) { leaders[tablet] = nil }

    mutating func keepOnly(where isListed: (TabletID) -> Bool) {
        leaders = leaders.filter { isListed($0.key) }
    }

    package func leader(of tablet: TabletID) -> NodeID? { leaders[tablet] }

    package mutating func note(leader: NodeID, of tablet: TabletID) {
        if leaders.count >= Directory.tabletsMax { leaders = [:] }
        leaders[tablet] = leader
    }
}
