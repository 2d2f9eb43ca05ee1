import TenonCore
import TenonDirectory

/// The keyspaces and tablets that the last changes of a node's copy of the directory have touched.
///
/// The journal has only their numbers. The node takes the records from its newest copy.
struct DirectoryJournal {
    private struct Step {
        /// The version of the copy after the step.
        let version: Timestamp
        let keyspaces: [KeyspaceID]
        let tablets: [TabletID]

        /// The step itself counts, too, so that the number of steps is bounded.
        var size: Int { 1 + keyspaces.count + tablets.count }
    }

    /// The largest total size of the steps. A node that is further behind gets a whole copy.
    static let sizeMax = 2_048

    /// The version of the copy before the first step.
    private var start: Timestamp
    private var steps = FIFO<Step>()
    private var size = 0

    /// Begins with a whole copy of this version.
    init(at version: Timestamp) { start = version }

    mutating func append(_ delta: DirectoryDelta) {
        let step = Step(version: delta.version, keyspaces: delta.keyspaces, tablets: delta.tablets)
        steps.append(step)
        size += step.size
        while size > Self.sizeMax {
            let oldest = steps.removeFirst()
            start = oldest.version
            size = size - oldest.size
        }
    }

    /// Returns all numbers that have changed after `version`; nil if the journal begins later.
    func touched(after version: Timestamp) -> (keyspaces: [KeyspaceID], tablets: [TabletID])? {
        guard version >= start else { return nil }
        var keyspaces = Set<KeyspaceID>()
        var tablets = Set<TabletID>()
        for place in (0..<steps.count).reversed() {
            guard steps[place].version > version else { break }
            keyspaces.formUnion(steps[place].keyspaces)
            tablets.formUnion(steps[place].tablets)
            if isPlanted(.directoryGapIgnored) { break }
        }
        return (keyspaces.sorted(), tablets.sorted())
    }
}
