import TenonCore
import TenonPlacement
import TenonWire

/// Orders about keyspaces, as changes of the directory; see
/// ``DirectoryState/change(for:isAlive:)``.
extension DirectoryState {
    /// Adds a keyspace and its first tablets. A tablet begins at each border of a home.
    func createKeyspace(
        _ name: String, _ settings: KeyspaceSettings, _ numbers: DirectoryNumbers,
        _ review: OrderReview, _ change: inout DirectoryChange
    ) throws(Refusal) {
        guard Limits.isName(name) else {
            throw invalid(
                "a keyspace's name has 1 to \(Limits.nameBytesMax) letters, digits, - and _")
        }
        guard directory.keyspace(named: name)?.isDropped != true else {
            throw invalid("\(name) is being dropped: `tenon keyspace drop` waits for the end")
        }
        guard directory.keyspace(named: name) == nil, name != AuditKeys.keyspace else {
            throw invalid("there is a keyspace \(name) already: choose another name")
        }
        let policy = settings.applied(to: PlacementPolicy())
        var keyspace = Directory.Keyspace(
            id: numbers.keyspace, name: name,
            replicas: settings.replicas ?? Directory.Keyspace.replicas(for: policy.survive),
            retention: settings.retention ?? .zero, policy: policy,
            splitAboveBytes: settings.splitAboveBytes ?? standardSplitBound)
        keyspace.options = try options(of: keyspace, after: settings.options)
        try check(keyspace)
        let borders = policy.borders
        guard directory.keyspaces.count < Directory.keyspacesMax,
            hasRoom(forTablets: borders.count + 1)
        else { throw invalid("the cluster has as many keyspaces or tablets as it may have") }
        var next = numbers
        next.keyspace = numbers.keyspace.next
        try add(keyspace, next, review.firstMembers, &change)
    }

    /// Nodes of earlier releases compact and copy only small tablets well.
    private var standardSplitBound: UInt64 {
        directory.logic.inForce >= .safeDefaults
            ? Directory.Keyspace.splitAboveAutomatic : Directory.Keyspace.splitAboveDefault
    }

    /// Adds the records of a keyspace and of its first tablets, which get the next unused numbers.
    func add(
        _ keyspace: Directory.Keyspace, _ numbers: DirectoryNumbers, _ members: FirstMembers,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        change.put(keyspace)
        let borders = keyspace.policy.borders
        var next = numbers
        var members = members
        for (lower, upper) in zip([Bytes()] + borders, borders.map(Optional.some) + [nil]) {
            let tablet = try members.newTablet(next.tablet, of: keyspace, from: lower, to: upper)
            guard members.canStart(tablet, of: keyspace) else {
                throw Refusal(
                    .unavailable,
                    "too few of the nodes that \(keyspace.name) needs answer and have space: see `tenon status`",
                    retryAfterMilliseconds: 200)
            }
            change.put(tablet)
            next.tablet = next.tablet.next
        }
        change.put(next)
    }

    /// Changes the settings of a keyspace. The controller then adapts the tablets: it moves voters,
    /// and splits tablets at the borders of homes.
    func alterKeyspace(
        _ name: String, _ settings: KeyspaceSettings, _ review: OrderReview,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        var keyspace = try keyspace(named: name)
        guard !keyspace.isDropped else { throw invalid("\(name) is being dropped") }
        let before = keyspace
        keyspace.policy = settings.applied(to: keyspace.policy)
        if settings.acknowledgement != nil { keyspace.lift = nil }
        keyspace.retention = settings.retention ?? keyspace.retention
        keyspace.splitAboveBytes = settings.splitAboveBytes ?? keyspace.splitAboveBytes
        keyspace.options = try options(of: keyspace, after: settings.options)
        try checkSplitBound(keyspace)
        // Without `replicas`, only a larger loss to survive raises the number of voters.
        let least = settings.survive.map { Directory.Keyspace.replicas(for: $0) } ?? 1
        keyspace.replicas = settings.replicas ?? max(keyspace.replicas, least)
        guard keyspace != before else { return }
        // Retention, read mode and split size do not depend on the nodes. So they can change even
        // if the present nodes no longer fit the policy.
        var same = before.policy
        same.reads = keyspace.policy.reads
        if keyspace.replicas != before.replicas || keyspace.policy != same
            || keyspace.onlyIn != before.onlyIn
        {
            try check(keyspace)
            if keyspace.replicas > before.replicas { try review.requireSpace(for: keyspace) }
            change.dependOnNodes()
        }
        change.put(keyspace)
    }

    /// Checks that the cluster can keep the policies of all keyspaces without the nodes `leaving`.
    /// Policies that are impossible even with these nodes are ignored.
    func requirePolicies(without leaving: [Directory.Node], adding new: [Directory.Node] = [])
        throws(Refusal)
    {
        let all = (directory.nodes + new).map { Placement.Node($0, isAlive: true) }
        let staying = all.filter { node in !leaving.contains { $0.id == node.id } }
        for var keyspace in directory.keyspaces where !keyspace.isDropped && !keyspace.id.isSystem {
            // The keyspace may keep its policy with fewer voters than it asks for (Rule G1).
            while keyspace.replicas >= 5, problem(of: keyspace, on: all) != nil {
                keyspace.replicas -= 2
            }
            guard let problem = problem(of: keyspace, on: staying),
                self.problem(of: keyspace, on: all) == nil
            else { continue }
            let names = leaving.prefix(20).map(\.name).joined(separator: ", ")
            throw invalid(
                "without \(names) the policy of keyspace \(keyspace.name) cannot be kept: "
                    + "\(problem.message); add a node first, or alter the keyspace")
        }
    }

    /// Returns the reason why the policy of a keyspace is impossible on these nodes; nil if the
    /// policy is possible.
    private func problem(
        of keyspace: Directory.Keyspace, on nodes: [Placement.Node]
    ) -> PolicyProblem? {
        do throws(PolicyProblem) {
            try keyspace.policy.check(
                replicas: keyspace.replicas, onlyIn: keyspace.onlyIn, on: nodes,
                names: { id in directory.node(id)?.name ?? "node \(id)" })
            return nil
        } catch {
            return error
        }
    }

    /// Checks the options of an order, and returns the keyspace's new options.
    private func options(of keyspace: Directory.Keyspace, after changes: KeyspaceOptions)
        throws(Refusal) -> KeyspaceOptions
    {
        if let tag = changes.tags.first(where: { !KeyspaceOptions.known.contains($0) }) {
            throw invalid("this cluster does not know option \(tag.number): upgrade its nodes")
        }
        if let problem = KeyspaceQuota.problem(in: changes) { throw invalid(problem) }
        var options = changes.applied(to: keyspace.options)
        guard keyspace.splitAboveBytes == 0, options.loadSplits == .on else { return options }
        guard changes.loadSplits != .on else {
            throw invalid(
                "--split-by-load on: \(keyspace.name) is never split; give --split-above a size")
        }
        options.loadSplits = .off
        return options
    }

    private func checkSplitBound(_ keyspace: Directory.Keyspace) throws(Refusal) {
        guard Directory.Keyspace.isSplitBound(keyspace.splitAboveBytes) else {
            throw invalid("--split-above: give a size from 16KiB to 1PiB, auto, or never")
        }
    }

    /// Checks the settings that an operator has given for a keyspace.
    private func check(_ keyspace: Directory.Keyspace) throws(Refusal) {
        try checkSplitBound(keyspace)
        let most = Directory.Keyspace.replicasMax
        guard (1...most).contains(keyspace.replicas), keyspace.replicas % 2 == 1 else {
            throw invalid(
                "\(keyspace.replicas) replicas: give an odd number from 1 to \(most)")
        }
        guard keyspace.policy.borders.allSatisfy({ $0.count <= Limits.borderBytesMax }) else {
            throw invalid("--home: a prefix has at most \(Limits.borderBytesMax) bytes")
        }
        let nodes = directory.nodes.map { Placement.Node($0, isAlive: true) }
        if let problem = problem(of: keyspace, on: nodes) {
            let advice = keyspace.policy.alternative(onlyIn: keyspace.onlyIn, on: nodes)
            throw invalid(problem.message + (advice.map { ". \($0)" } ?? ""))
        }
        if keyspace.policy.localReadsWithin != nil {
            guard nodes.contains(where: { $0.locality.name(at: "city") != nil }) else {
                throw invalid(
                    "--local-reads-within needs to know the cities of nodes: start them with "
                        + "--locality city=…,dc=…")
            }
        }
    }

    /// Returns a keyspace of users.
    func keyspace(named name: String) throws(Refusal) -> Directory.Keyspace {
        guard name != AuditKeys.keyspace else {
            throw invalid("the keyspace audit belongs to the cluster: see `tenon audit`")
        }
        if let keyspace = directory.keyspace(named: name) { return keyspace }
        let names = directory.keyspaces.prefix(20).map(\.name).joined(separator: ", ")
        throw invalid("there is no keyspace \(name); there are \(names)")
    }

    /// Marks a keyspace as dropped. The controller then removes its tablets, also during a split:
    /// on full disks, a split cannot end before the drop has freed space.
    func dropKeyspace(_ name: String, _ change: inout DirectoryChange) throws(Refusal) {
        var keyspace = try keyspace(named: name)
        guard !keyspace.isDropped else { return }
        try rules.safeguards[keyspace.id].requireNoHold(on: name)
        keyspace.isDropped = true
        change.put(keyspace)
        rememberDrop(of: keyspace, &change)
    }
}

extension PlacementPolicy {
    /// Returns the policy for the tablet with the keys from `lower` up to `upper`.
    func tablet(from lower: Bytes, to upper: Bytes?) -> Placement.Policy {
        Placement.Policy(
            survive: survive, home: home(from: lower, to: upper)?.city, failover: failover,
            acknowledgement: acknowledgement, hasLocalReads: localReadsWithin != nil)
    }
}

extension Placement.Node {
    /// Converts a node of the directory to the planner's form.
    init(_ node: Directory.Node, isAlive: Bool) {
        // An unreadable locality counts as unknown. `tenon topology check` reports such a locality.
        let locality = try? Locality(parsing: node.locality)
        self.init(
            id: node.id, keepsReplicas: node.state != .leaving,
            mayLead: node.state == .serving && !node.isWitness, isAlive: isAlive,
            replacement: node.replacement, locality: locality ?? .unknown,
            isWitness: node.isWitness)
        (isDrained, yieldsMajority) = (node.state == .draining, node.yieldsMajority)
    }
}

extension Directory.Keyspace {
    /// Returns the default number of voters for the largest loss that a keyspace must survive.
    ///
    /// To survive the loss of a city, a tablet has five voters. In three cities, two of the cities
    /// then have two voters each. If one of these voters is lost, its city still has the other
    /// voter.
    static func replicas(for goal: FailureLevel) -> Int {
        goal == .city ? 5 : replicasDefault
    }
}
