package import TenonCore
import TenonDirectory
package import TenonWire

/// The cluster as one node knows it: the newest copy of the directory, and the directory's leader.
package struct ClusterView {
    /// Time between two writes of the copy to this node's disk.
    private static let saveInterval = TimeSpan.seconds(1)
    /// Time between two announcements of the directory's leader.
    private static let announcementInterval = TimeSpan.milliseconds(500)

    /// The newest copy of the directory. The copy contains this node while the node is a member.
    package private(set) var directory: Directory
    /// The preferred leaders of all tablets, from ``directory``.
    private(set) var homes: HomeView
    /// The sites of all nodes, from ``directory``.
    private(set) var sites: SiteView
    /// The tablets that must drop their acknowledgement rule, from ``directory`` (Rule C13).
    private(set) var lifts: [(tablet: TabletID, number: Generation)]
    private(set) var ruleWarnings: [String]
    /// The node that last announced itself as the directory's leader; 0 while unknown.
    package var leader = NodeID(0)
    var places = TabletPlaces()
    /// The addresses of the nodes, which can be newer than those in ``directory``.
    package internal(set) var addresses: AddressBook
    /// The tablets that the plan of the last recovery has given up.
    let abandonedTablets: [TabletID]
    /// A newer copy that this node is fetching from another node.
    var assembly = DirectoryAssembly()
    /// The scan of tablet 1 that is under way on this node.
    var scan: DirectoryScan?
    /// The last two encoded copies that are longer than a piece. Other nodes may still fetch their
    /// pieces.
    private var encoded: [EncodedDirectory] = []
    /// Whether the copy is on this node's disk, or is being written.
    private var isSaved = true
    private var isSaving = false
    private var nextSave = Instant.zero
    private var nextAnnouncement = Instant.zero

    /// Starts with the copy that this node saved, or else with the directory of the founders.
    init(_ start: NodeStart) {
        let configuration = start.configuration
        if let saved = start.savedDirectory, saved.version > .zero || start.founders == nil {
            directory = saved
        } else {
            directory = InitialDirectory.content(
                (start.founders ?? start.listedMembers).map { member in
                    Directory.Node(
                        id: member.id, name: member.name, address: member.address,
                        locality: member.name == configuration.name ? configuration.locality : "")
                }, count: configuration.tabletCount)
        }
        if directory.node(start.identity.node) == nil {
            // A copy from before this node joined lacks the node.
            directory.nodes.append(
                Directory.Node(
                    id: start.identity.node, name: configuration.name,
                    address: configuration.address, locality: configuration.locality))
        }
        addresses = AddressBook(of: start.identity.node, configuration, nodes: directory.nodes)
        abandonedTablets = start.abandonedTablets
        homes = HomeView(directory)
        sites = SiteView(directory)
        lifts = directory.pendingLifts
        ruleWarnings = directory.acknowledgementWarnings
    }

    /// Returns the piece at `offset` of the copy with this version. If `offset` is 0 or that copy
    /// is gone, returns the first piece of a newer copy.
    ///
    /// The directory may change ten times per second, and a node fetches the pieces one after
    /// another. So for a second, all nodes get pieces of the same copy. They have at least another
    /// second to fetch the rest.
    mutating func piece(of version: Timestamp, from offset: Int, now: Instant) -> DirectoryPiece {
        if offset > 0, let copy = encoded.first(where: { $0.version == version }) {
            return copy.piece(from: offset)
        }
        if let copy = encoded.last, copy.version > version,
            copy.version == directory.version || now.since(copy.madeAt) < .seconds(1)
        {
            return copy.piece(from: 0)
        }
        let copy = EncodedDirectory(directory, now: now)
        if copy.bytes.count > DirectoryPiece.bytesMax { encoded = encoded.suffix(1) + [copy] }
        return copy.piece(from: 0)
    }

    /// Returns the record of a tablet. - Complexity: O(1), and O(tablets) once for each copy.
    mutating func descriptor(of tablet: TabletID) -> TabletDescriptor? {
        places.index(of: tablet, in: directory).map { directory.tablets[$0] }
    }

    /// Returns the keyspace of a tablet without a copy of its record; nil for an unknown tablet.
    mutating func keyspace(of tablet: TabletID) -> KeyspaceID? {
        places.index(of: tablet, in: directory).map { directory.tablets[$0].keyspace }
    }

    /// Replaces the copy of the directory by a newer copy.
    /// - Returns: false if `newer` is not newer.
    mutating func update(_ newer: Directory) -> Bool {
        guard newer.version > directory.version else { return false }
        // A recovery takes the members from the saved copy.
        if !newer.nodes.elementsEqual(directory.nodes, by: { $0.id == $1.id }) { nextSave = .zero }
        directory = newer
        places.directoryChanged()
        homes = HomeView(newer)
        sites = SiteView(newer)
        lifts = newer.pendingLifts
        ruleWarnings = newer.acknowledgementWarnings
        isSaved = false
        // Clients route by the copies of all nodes, so the other nodes must learn of the new
        // version at once.
        nextAnnouncement = .zero
        return true
    }

    /// Whether the directory's leader should announce its version to the other nodes. A result of
    /// true restarts the interval.
    mutating func isAnnouncementDue(now: Instant) -> Bool {
        guard now >= nextAnnouncement else { return false }
        nextAnnouncement = now + ClusterView.announcementInterval
        return true
    }

    /// Whether the copy should be written to disk now. A result of true counts as the start of the
    /// write.
    mutating func beginSaving(now: Instant) -> Bool {
        guard !isSaved, !isSaving, now >= nextSave else { return false }
        isSaved = true
        isSaving = true
        nextSave = now + ClusterView.saveInterval
        return true
    }

    /// Has the copy written again soon, because the node has a new key.
    mutating func saveAgain() { (isSaved, nextSave) = (false, .zero) }

    /// Notes that the write of the copy has ended.
    mutating func endSaving(hasFailed: Bool) {
        isSaving = false
        if hasFailed { isSaved = false }
    }
}

/// A copy of the directory as bytes.
private struct EncodedDirectory {
    let version: Timestamp
    let bytes: [UInt8]
    let madeAt: Instant

    init(_ directory: Directory, now: Instant) {
        var writer = ByteWriter()
        directory.encode(to: &writer)
        version = directory.version
        bytes = writer.take()
        madeAt = now
    }

    func piece(from offset: Int) -> DirectoryPiece {
        DirectoryPiece(of: bytes, version: version, from: offset)
    }
}
