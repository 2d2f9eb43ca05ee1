package import TenonCore
package import TenonDirectory
package import TenonNodeSettings
package import TenonPeerWire
package import TenonWire

/// The cluster as one node knows it: the newest copy of the directory, and the directory's leader.
package final class ClusterView {
    /// Time between two writes of the copy to this node's disk.
    private static let saveInterval = TimeSpan.seconds(1)
    /// Time between two announcements of the directory's leader.
    private static let announcementInterval = TimeSpan.milliseconds(500)

    /// The newest copy of the directory. The copy contains this node while the node is a member.
    package private(set) var directory: Directory
    private var homes: HomeView
    /// The sites of all nodes, from ``directory``.
    package private(set) var sites: SiteView
    /// The tablets that must drop their acknowledgement rule, from ``directory`` (Rule C13).
    package private(set) var lifts: [(tablet: TabletID, number: Generation)]
    /// The value of ``ruleWarnings()``; nil after a change, until a status needs it.
    private var knownRuleWarnings: [String]?
    /// The node that last announced itself as the directory's leader; 0 while unknown.
    package var leader = NodeID(0)
    package var places = TabletPlaces()
    /// The addresses of the nodes, which can be newer than those in ``directory``.
    package var addresses: AddressBook
    /// The tablets that the plan of the last recovery has given up.
    package let abandonedTablets: [TabletID]
    /// A newer copy that this node is fetching from another node.
    package var assembly = DirectoryAssembly()
    /// The last two encoded copies that are longer than a piece. Other nodes may still fetch their
    /// pieces.
    private var encoded: [EncodedDirectory] = []
    private let oldestVersion: ClusterVersion
    private var index: DirectoryIndex
    private var journal: DirectoryJournal
    /// Whether the copy is on this node's disk, or is being written.
    private var isSaved = true
    private var isSaving = false
    private var nextSave = Instant.zero
    private var nextAnnouncement = Instant.zero

    /// Starts with the first copy that `node` has.
    package init(
        _ first: Directory, of node: NodeID, _ configuration: NodeConfiguration,
        abandonedTablets: [TabletID]
    ) {
        directory = first
        oldestVersion = configuration.clusterVersions.lowerBound
        index = DirectoryIndex(first)
        journal = DirectoryJournal(at: first.version)
        addresses = AddressBook(of: node, configuration, nodes: first.nodes)
        self.abandonedTablets = abandonedTablets
        homes = HomeView(first.nodes)
        sites = SiteView(first)
        lifts = first.pendingLifts
    }

    /// The cluster version of the entries that this node proposes, and of the requests that it
    /// takes. A node serves only with a live version, even if ``directory`` does not say so yet.
    package var versionInForce: ClusterVersion { max(directory.logic.inForce, oldestVersion) }

    /// Whether ``directory`` describes the running cluster. It does not while the node has only the
    /// list of founders, or a copy from before a migration. Work that relies on the copy waits.
    package var hasLiveDirectory: Bool { directory.logic.inForce >= .oldestLive }

    /// Returns the piece at `offset` of the copy with this version. If `offset` is 0 or that copy
    /// is gone, returns the first piece of a newer copy.
    ///
    /// The directory may change ten times per second, and a node fetches the pieces one after
    /// another. So for a second, all nodes get pieces of the same copy. They have at least another
    /// second to fetch the rest.
    package func piece(of version: Timestamp, from offset: Int, now: Instant) -> DirectoryPiece {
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

    /// Returns the answer to a node whose copy has `version`: the later changes if this node knows
    /// them and they fit into a piece, and otherwise the first piece of a whole copy.
    package func changes(after version: Timestamp, now: Instant) -> ClusterMessage {
        if let touched = journal.touched(after: version) {
            let delta = index.delta(of: touched.keyspaces, touched.tablets, in: directory)
            if delta.encoded().count <= DirectoryPiece.bytesMax { return .directoryDelta(delta) }
        }
        return .directory(piece(of: version, from: 0, now: now))
    }

    /// Returns the record of a tablet. - Complexity: O(1).
    package func descriptor(of tablet: TabletID) -> TabletDescriptor? { index.tablet(tablet) }

    /// Returns the keyspace of a tablet without a copy of its record; nil for an unknown tablet.
    package func keyspace(of tablet: TabletID) -> KeyspaceID? { index.keyspace(of: tablet) }

    /// Whether another voter of a tablet is in a more preferred site than `node`.
    ///
    /// - Complexity: O(log keyspaces + homes).
    package func isRemote(
        _ node: NodeID, _ id: TabletID, ignoring isLost: (NodeID) -> Bool = { _ in false }
    ) -> Bool {
        guard let tablet = index.tablet(id), let keyspace = directory.keyspace(tablet.keyspace)
        else { return false }
        return homes.isRemote(node, tablet, by: keyspace.policy, ignoring: isLost)
    }

    /// Returns the warnings about acknowledgement rules that are not in force (Rule C13).
    package func ruleWarnings() -> [String] {
        let warnings = knownRuleWarnings ?? directory.acknowledgementWarnings
        knownRuleWarnings = warnings
        return warnings
    }

    /// Whether a delta changes a keyspace that satisfies `test` before or after it, or a tablet of
    /// such a keyspace.
    package func concerns(_ delta: DirectoryDelta, where test: (Directory.Keyspace) -> Bool) -> Bool
    {
        let ids =
            delta.keyspaces + delta.changed.tablets.map(\.keyspace)
            + delta.removedTablets.compactMap(index.keyspace)
        return delta.changed.keyspaces.contains(where: test)
            || ids.contains { directory.keyspace($0).map(test) ?? false }
    }

    /// Replaces the copy of the directory by a newer copy.
    /// - Returns: the replaced copy, whose release can take long; nil if `newer` is not newer.
    package func update(_ newer: IndexedDirectory) -> (any Sendable)? {
        guard newer.directory.version > directory.version else { return nil }
        let replaced = (directory, index)
        noteChange(towards: newer.directory)
        directory = newer.directory
        index = newer.index
        journal = DirectoryJournal(at: directory.version)
        places.keepOnly { [index] in index.keyspace(of: $0) != nil }
        homes = HomeView(directory.nodes)
        sites = SiteView(directory)
        findRules()
        return replaced
    }

    /// Applies a delta to the copy of the directory (Rule D4).
    /// - Returns: false if the delta is not newer, or if the result would not be the sender's copy.
    package func apply(_ delta: DirectoryDelta) -> Bool {
        guard delta.version > directory.version,
            index.digest(after: delta, of: directory) == delta.digest
                || isPlanted(.directoryGapIgnored)
        else { return false }
        let keepsNodes =
            delta.changed.nodes == directory.nodes && delta.changed.logic == directory.logic
        let hasRules = concerns(delta) { $0.lift != nil || $0.policy.acknowledgement != .majority }
        noteChange(towards: delta.changed)
        index.apply(delta, to: &directory)
        journal.append(delta)
        for id in delta.removedTablets { places.forget(id) }
        if keepsNodes {
            sites.follow(delta)
        } else {
            homes = HomeView(directory.nodes)
            sites = SiteView(directory)
        }
        if hasRules { findRules() }
        return true
    }

    private func findRules() {
        lifts = directory.pendingLifts
        knownRuleWarnings = nil
    }

    private func noteChange(towards newer: Directory) {
        // A recovery takes the members from the saved copy.
        if !newer.nodes.elementsEqual(directory.nodes, by: { $0.id == $1.id }) { nextSave = .zero }
        isSaved = false
        // Clients route by the copies of all nodes, so the other nodes must learn of the new
        // version at once.
        nextAnnouncement = .zero
    }

    /// Whether the directory's leader should announce its version to the other nodes. A result of
    /// true restarts the interval.
    package func isAnnouncementDue(now: Instant) -> Bool {
        guard now >= nextAnnouncement else { return false }
        nextAnnouncement = now + ClusterView.announcementInterval
        return true
    }

    /// Whether the copy should be written to disk now. A result of true counts as the start of the
    /// write.
    package func beginSaving(now: Instant) -> Bool {
        guard !isSaved, !isSaving, now >= nextSave else { return false }
        isSaved = true
        isSaving = true
        nextSave = now + ClusterView.saveInterval
        return true
    }

    /// Has the copy written again soon, because the node has a new key.
    package func saveAgain() {
        isSaved = false
        nextSave = .zero
    }

    /// Notes that the write of the copy has ended.
    package func endSaving(hasFailed: Bool) {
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

extension ClusterView {
    /// Whether this copy of the directory shows that a node is being removed.
    package func isLeaving(_ node: NodeID) -> Bool { directory.node(node)?.state == .leaving }
}
