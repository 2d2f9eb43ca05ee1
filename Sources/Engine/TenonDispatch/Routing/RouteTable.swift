package import TenonCore
package import TenonWire

/// The client's knowledge of the tablet that holds a key, and of the leader of each tablet.
///
/// Both can be out of date. A node refuses a request that it cannot serve, and the table learns
/// from the refusal.
package struct RouteTable {
    /// The fields of a request header that identify a tablet.
    struct TabletReference: Hashable {
        let id: TabletID
        let keyspace: KeyspaceID
        let generation: Generation
    }

    /// The newest directory; nil before the first directory arrives.
    package private(set) var directory: Directory?
    /// The highest number of a node in any directory so far.
    private(set) var highestNode = NodeID(0)
    /// The reference to each tablet, in the order of the directory. It contains only numbers: a
    /// copy of the ``TabletDescriptor`` for each request would cost reference counting.
    private var references: [TabletReference] = []
    /// The tablets of ``directory``, which a search reaches without a copy of the directory.
    private var tablets: [TabletDescriptor] = []
    /// The leader of each tablet, in the order of the directory; 0 if the leader is unknown.
    private var leaders: [NodeID] = []
    /// The earliest time of the next scout for each tablet, in the order of the directory.
    private var scoutAt: [Instant] = []
    /// The distance of each node: the number of tiers of the client's locality that the node does
    /// not share.
    private var distances: [NodeID: Int] = [:]
    /// The indices of all tablets, in the order of their IDs.
    private var indicesByID: [Int] = []
    private var keyspaces: [String: KeyspaceID] = [:]
    /// The names of the keyspaces that take only signed writes (Rule H3).
    private(set) var signedKeyspaces: [KeyspaceID: String] = [:]
    /// The keyspace of the last call. Most calls use it again, which saves the hash of its name.
    private var selected: (name: String, id: KeyspaceID?) = ("", nil)

    /// Whether a directory of the client's epoch has arrived.
    private(set) var hasDirectory = false

    /// Whether ``directory`` is from the partner of the client's cluster.
    private(set) var isOfFormerCluster = false
    /// Whether callers may still use the numbers of tablets in another history.
    private(set) var hasLeftHistory = false

    /// Stops routing by the directory, because the client has changed to the partner (Rule B8).
    mutating func forgetCluster() {
        isOfFormerCluster = directory != nil
        highestNode = NodeID(0)
        leaveHistory()
    }

    private mutating func leaveHistory() {
        hasDirectory = false
        hasLeftHistory = directory != nil
        leaders = leaders.map { _ in NodeID(0) }
    }

    /// Whether the tablet at `tabletIndex` may have the keyspace and the keys that a call names.
    func fits(_ tabletIndex: Int, to name: String?, _ keys: KeyInterval?) -> Bool {
        guard hasLeftHistory, let name else { return true }
        return keyspaces[name] == references[tabletIndex].keyspace
            && (keys == nil || keys == tablets[tabletIndex].keys)
    }

    /// Stops routing by a directory from before `epoch`, and returns whether there is one. The two
    /// histories can use one number for different keyspaces or tablets (Rule C14).
    mutating func outdate(before epoch: Epoch) -> Bool {
        guard let known = directory?.epoch, known < epoch else { return false }
        leaveHistory()
        return true
    }

    /// Replaces the directory, but keeps the known leaders. The directory can come from a node that
    /// is cut off, so the nodes' own answers are newer.
    ///
    /// - Parameter locality: The place of the client.
    mutating func install(_ directory: Directory, near locality: Locality = .unknown) {
        leaders = directory.tablets.map { tablet in
            let known = index(of: tablet.id).map { leaders[$0] } ?? NodeID(0)
            return known == NodeID(0) ? tablet.leader : known
        }
        scoutAt = Array(repeating: .zero, count: leaders.count)
        references = directory.tablets.map {
            TabletReference(id: $0.id, keyspace: $0.keyspace, generation: $0.generation)
        }
        indicesByID = references.indices.sorted { references[$0].id < references[$1].id }
        (keyspaces, selected) = ([:], ("", nil))
        for keyspace in directory.keyspaces { keyspaces[keyspace.name] = keyspace.id }
        signedKeyspaces = [:]
        for own in directory.safeguards.keyspaces where own.requiresSignatures {
            signedKeyspaces[own.keyspace] = directory.keyspace(own.keyspace)?.name
        }
        distances = [:]
        for node in directory.nodes {
            distances[node.id] = RouteTable.distance(from: locality, to: node.locality)
        }
        highestNode = max(highestNode, directory.nodes.map(\.id).max() ?? highestNode)
        (self.directory, hasDirectory) = (directory, true)
        tablets = directory.tablets
        isOfFormerCluster = false
    }

    /// Returns the replicas with data of the tablet at `tabletIndex`, and their distances.
    func replicas(at tabletIndex: Int) -> [(node: NodeID, distance: Int)] {
        guard let tablet = directory?.tablets[tabletIndex] else { return [] }
        return (tablet.voters + tablet.learners).withData.map {
            ($0.node, distances[$0.node] ?? .max)
        }
    }

    /// Returns the number of tiers of `locality` that a node does not share. The outermost tier is
    /// compared first, and all tiers below a difference count as different. An unreadable locality
    /// has the largest distance.
    private static func distance(from locality: Locality, to text: String) -> Int {
        do throws(LocalityError) {
            let other = try Locality(parsing: text)
            let shared = locality.tiers.prefix { other.name(at: $0.level) == $0.name }
            return locality.tiers.count - shared.count
        } catch {
            return locality.tiers.count
        }
    }

    /// Returns the ID of a keyspace; nil if the directory does not contain the name.
    func keyspace(named name: String) -> KeyspaceID? { keyspaces[name] }

    /// Returns the ID of a keyspace like ``keyspace(named:)``, and remembers it for the next call.
    mutating func selectKeyspace(named name: String) -> KeyspaceID? {
        if selected.name != name { selected = (name, keyspaces[name]) }
        return selected.id
    }

    /// Returns the index of a tablet in the directory.
    ///
    /// - Complexity: O(log tablets).
    func index(of tablet: TabletID) -> Int? {
        var (low, high) = (0, indicesByID.count)
        while low < high {
            let middle = (low + high) / 2
            let found = references[indicesByID[middle]].id
            if found == tablet { return indicesByID[middle] }
            if found < tablet { low = middle + 1 } else { high = middle }
        }
        return nil
    }

    /// Returns the index of the tablet of `keyspace` that holds `key`.
    ///
    /// - Complexity: O(log tablets).
    package func index(in keyspace: KeyspaceID, holding key: Bytes) -> Int? {
        tablets.index(in: keyspace, holding: key)
    }

    /// Returns the reference to the tablet at `tabletIndex`.
    func reference(at tabletIndex: Int) -> TabletReference { references[tabletIndex] }

    /// Returns the leader of the tablet at `tabletIndex`; nil if the leader is unknown.
    func leader(at tabletIndex: Int) -> NodeID? {
        leaders[tabletIndex] == NodeID(0) ? nil : leaders[tabletIndex]
    }

    /// Returns the leader and the keys of the tablet that holds `key`; nil if either is unknown.
    package func leader(of key: Bytes, inKeyspace name: String) -> (
        node: NodeID, keys: KeyInterval
    )? {
        guard let place = keyspace(named: name).flatMap({ index(in: $0, holding: key) }),
            let node = leader(at: place)
        else { return nil }
        return (node, KeyInterval(lower: tablets[place].lower, upper: tablets[place].upper))
    }

    // MARK: Scouts

    /// The shortest time between two scouts for the same tablet. A *scout* is a request that the
    /// client sends to any node, because the leader is unknown. The other calls wait, so a
    /// recovering cluster does not have to refuse them all.
    static let scoutInterval = TimeSpan.milliseconds(10)

    /// Returns the earliest time of the next scout for the tablet at `tabletIndex`.
    func nextScout(at tabletIndex: Int) -> Instant {
        tabletIndex < scoutAt.count ? scoutAt[tabletIndex] : .zero
    }

    /// Returns whether a call may go out as a scout now. If so, the next scout must wait for
    /// ``scoutInterval``.
    mutating func takeScout(at tabletIndex: Int, _ now: Instant) -> Bool {
        guard scoutAt[tabletIndex] <= now else { return false }
        scoutAt[tabletIndex] = now + RouteTable.scoutInterval
        return true
    }

    /// Records the leader that a node has named for a tablet; 0 means that the leader is unknown.
    mutating func learn(leader: NodeID, of tablet: TabletID) {
        if let tabletIndex = index(of: tablet) { leaders[tabletIndex] = leader }
    }

    /// Removes a node as leader of all tablets, because the node is gone or silent.
    mutating func forget(leader node: NodeID) {
        for tabletIndex in leaders.indices where leaders[tabletIndex] == node {
            leaders[tabletIndex] = NodeID(0)
        }
    }
}

extension [TabletDescriptor] {
    /// Returns the index of the tablet of `keyspace` that holds `key`. The array must be sorted
    /// like ``Directory/tablets``.
    ///
    /// - Complexity: O(log tablets).
    package func index(in keyspace: KeyspaceID, holding key: Bytes) -> Int? {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            let isAtOrBelow =
                self[middle].keyspace < keyspace
                || (self[middle].keyspace == keyspace && self[middle].lower <= key)
            if isAtOrBelow { low = middle + 1 } else { high = middle }
        }
        guard low > 0, self[low - 1].keyspace == keyspace else { return nil }
        if let upper = self[low - 1].upper, key >= upper { return nil }
        return low - 1
    }
}
