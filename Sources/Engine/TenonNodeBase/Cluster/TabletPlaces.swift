package import TenonCore
import TenonWire

/// Finds the records and the probable leaders of tablets.
package struct TabletPlaces {
    /// The index of each tablet in the directory; empty until the first question.
    private var indexes: [TabletID: Int] = [:]
    /// The node from which each tablet has last sent a message.
    private var leaders: [TabletID: NodeID] = [:]

    mutating func directoryChanged() { indexes = [:] }

    /// Returns the index of a tablet in `directory`, the newest copy.
    mutating func index(of tablet: TabletID, in directory: Directory) -> Int? {
        if indexes.isEmpty {
            for (index, record) in directory.tablets.enumerated() { indexes[record.id] = index }
            leaders = leaders.filter { indexes[$0.key] != nil }
        }
        return indexes[tablet]
    }

    package func leader(of tablet: TabletID) -> NodeID? { leaders[tablet] }

    package mutating func note(leader: NodeID, of tablet: TabletID) {
        if leaders.count >= Directory.tabletsMax { leaders = [:] }
        leaders[tablet] = leader
    }
}
