package import TenonCore
import TenonPlacement
package import TenonWire

/// Orders of operators, as changes of the directory. The result depends only on the state, the
/// order and the nodes that answer.
extension DirectoryState {
    /// Returns the change that carries out `order`. The change is empty if the order changes
    /// nothing, for example if a node is already drained. But a repeated order to create a
    /// keyspace, or to move or split a tablet, is refused.
    ///
    /// - Parameters:
    ///   - holder: the sender of the order. A node joins with the number in its certificate.
    ///   - time: the time of the cluster, for end dates.
    ///   - isAlive: whether a node answers. The first replicas of a keyspace are on these nodes, if
    ///     there are enough of them.
    ///   - programs: the newest cluster version of each node that answers.
    ///   - losses: the effects of recoveries on the tablets.
    ///   - facts: the space of the nodes and the sizes of the tablets.
    /// - Throws: ``Refusal`` with the reason and the remedy. The kind is `.invalid`, or
    ///   `.unavailable` if the same order can succeed later.
    package func change(
        for order: DirectoryOrder, by holder: Holder = Credential.insecure.holder,
        at time: WallTime = WallTime(milliseconds: 0), isAlive: (NodeID) -> Bool = { _ in true },
        programs: (NodeID) -> ClusterVersion? = { _ in nil }, losses: TabletLosses = TabletLosses(),
        facts: PlacementFacts = PlacementFacts(), epoch: Epoch = .first
    ) throws(Refusal) -> DirectoryChange {
        guard let numbers else {
            throw Refusal(
                .unavailable, "the directory is being set up", retryAfterMilliseconds: 50)
        }
        var change = DirectoryChange(self)
        change.dependOnRules()
        func review(isForced: Bool = false) -> OrderReview {
            OrderReview(directory, facts, isAlive: isAlive, isForced: isForced)
        }
        switch order {
        case .join(let name, let address, let locality, let folder, let isWitness):
            let node = Directory.Node(
                id: numbers.node, name: name, address: address, locality: locality, folder: folder,
                isWitness: isWitness)
            try join(node, as: holder, at: time, numbers, isAlive: isAlive, &change)
        case .drain, .remove, .site, .moveReplica: try changePlaces(order, review(), &change)
        case .forced(let order): try changePlaces(order, review(isForced: true), &change)
        case .undrain(let name): try undrain(node(named: name), &change)
        case .createKeyspace(let name, let settings):
            try createKeyspace(name, settings, numbers, review(), &change)
            var rules = self.rules
            rules.lastKeyspace = max(rules.lastKeyspace, numbers.keyspace)
            change.put(rules, at: time)
        case .alterKeyspace(let name, .lift): try liftRule(of: name, &change)
        case .alterKeyspace(let name, let settings):
            if let rule = settings.acknowledgement {
                try requireChange(of: keyspace(named: name), to: rule, isAlive: isAlive)
            }
            try alterKeyspace(name, settings, review(), &change)
        case .dropKeyspace(let name): try dropKeyspace(name, &change)
        case .repair(let order): change.put(try repair(after: order, at: time))
        case .mergeTablet(let tablet): try merge(tablet, review(), &change)
        case .splitTablet(let tablet, let key): try split(tablet, at: key, numbers, &change)
        case .access(let order):
            try changeAccess(order, by: holder, at: time, numbers, isAlive: isAlive, &change)
        case .abandonTablet(let tablet):
            try abandon(tablet, losses, at: time, numbers, review(), &change)
        case .recordDrill(let record, _): change.put(try drills(with: record, at: time))
        case .recordVerification(var record):
            record.ranAt = time
            change.put(record)
        case .key(let order): try changeKeys(order, by: holder, at: time, &change)
        case .raiseLogic(let version): try require(version, of: programs, &change)
        case .backup(let order): change.put(try backups(after: order, at: time))
        case .beginUndo(let notice):
            let keyspace = try keyspace(named: notice.keyspace)
            guard !keyspace.isDropped else { throw invalid("\(keyspace.name) is being dropped") }
            // An empty change would be neither audited nor guarded.
            change.put(keyspace)
        case .standby(let order): try changePair(order, in: epoch, at: time, &change)
        }
        return change
    }

    /// Carries out one of the orders that an operator can force.
    private func changePlaces(
        _ order: DirectoryOrder, _ review: OrderReview, _ change: inout DirectoryChange
    ) throws(Refusal) {
        switch order {
        case .drain(let name):
            let node = try node(named: name)
            // A leaving node also gives up its leaderships, so its removal continues.
            guard node.state != .leaving else { return }
            try requireOther(than: node, "drain")
            try review.requireDrain(of: node)
            try set(.draining, of: node, &change)
        case .remove(let name, let replacement): try remove(name, replacement, review, &change)
        case .site(let order): try changeSite(order, review, &change)
        case .moveReplica(let tablet, let from, let to): try move(tablet, from, to, review, &change)
        default: throw invalid("only a drain, a removal or a move can be forced")
        }
    }

    /// Returns the results of all drills after a run that has ended at `time`.
    private func drills(with result: DrillRecord, at time: WallTime) throws(Refusal)
        -> [DrillRecord]
    {
        let others = directory.drills.filter { $0.name != result.name }
        guard Limits.isName(result.name), others.count < DrillRecord.keptMax else {
            throw invalid("the directory keeps \(DrillRecord.keptMax) drills with simple names")
        }
        // A passed loss of a node must not count as a passed loss of a city.
        let earlier = directory.drills.first { $0.name == result.name && $0.level >= result.level }
        var record = result
        record.ranAt = time
        record.passedAt = result.hasPassed ? time : earlier?.passedAt ?? WallTime(milliseconds: 0)
        return (others + [record]).sorted { $0.name < $1.name }
    }

    func invalid(_ message: String) -> Refusal { Refusal(.invalid, message) }

    private func node(named name: String) throws(Refusal) -> Directory.Node {
        if let node = directory.node(named: name) { return node }
        let names = directory.nodes.prefix(20).map(\.name).joined(separator: ", ")
        throw invalid("there is no node \(name); there are \(names)")
    }

    // MARK: Nodes

    private func join(
        _ joining: Directory.Node, as holder: Holder, at time: WallTime,
        _ numbers: DirectoryNumbers, isAlive: (NodeID) -> Bool, _ change: inout DirectoryChange
    ) throws(Refusal) {
        let (name, address) = (joining.name, joining.address)
        guard !name.isEmpty, !address.isEmpty else {
            throw invalid("a node that joins needs a name and an address")
        }
        let namesake = directory.node(named: name)
        if let node = namesake {
            if node.folder == joining.folder {
                guard node.isWitness == joining.isWitness else {
                    throw invalid(
                        "\(name) joined \(node.isWitness ? "as a witness" : "with data") before, "
                            + "and a node stays what it is: join under another name, with an "
                            + "empty folder")
                }
                return
            }
            guard rules.invitations.contains(where: { $0.name == name && $0.node > node.id }) else {
                throw invalid(
                    "the name \(name) is taken by node \(node.id) at \(node.address): join under "
                        + "another name, or see `tenon node invite \(name) --replace`")
            }
            try requireReplaceable(node, isAlive)
        }
        let owner = directory.nodes.first { $0.addresses.contains(address) && $0 != namesake }
        if let owner {
            let hasConsent = rules.invitations.contains {
                $0.isConsent(for: owner.id) && time < $0.until
            }
            guard hasConsent, !isAlive(owner.id), namesake == nil else {
                throw invalid(
                    "\(address) is the address of \(owner.name): give another --listen. If that "
                        + "node is lost for good, run `tenon node invite \(owner.name) --consent`")
            }
        }
        guard directory.nodes.count < Directory.nodesMax else {
            throw invalid("the cluster has \(Directory.nodesMax) nodes, the most there may be")
        }
        var (node, next) = (joining, numbers)
        if case .node(let number) = holder {
            try requireInvitation(of: number, named: name, at: time)
            node.id = number
        } else {
            next.node = numbers.node.next
        }
        if let old = namesake ?? owner { change.put(try retired(old, for: node)) }
        change.put(node)
        change.put(next)
    }

    /// Checks that a new node may take the name of `old`.
    func requireReplaceable(_ old: Directory.Node, _ isAlive: (NodeID) -> Bool) throws(Refusal) {
        guard !isAlive(old.id) else {
            throw invalid(
                "the name \(old.name) is taken by a running node: choose another, or stop that node"
            )
        }
    }

    /// Returns the record of a node that gives its name or its address to `successor`, and leaves.
    ///
    /// The successor inherits no vote: it has its own number, and gets new replicas (Rule I2).
    private func retired(_ old: Directory.Node, for successor: Directory.Node) throws(Refusal)
        -> Directory.Node
    {
        guard old.isWitness == successor.isWitness else {
            throw invalid("the old and the new \(old.name) must agree in --witness")
        }
        try requirePolicies(without: [old], adding: [successor])
        var node = old
        node.name = "replaced-\(old.id)"
        (node.address, node.otherAddresses) = ("", [])
        node.state = .leaving
        node.replacement = successor.id
        return node
    }

    private func undrain(_ node: Directory.Node, _ change: inout DirectoryChange) throws(Refusal) {
        guard node.name != "replaced-\(node.id)" || !node.address.isEmpty else {
            throw invalid("\(node.name) has a successor, and cannot return: wait until it has left")
        }
        try set(.serving, of: node, &change)
    }

    private func set(
        _ state: Directory.NodeState, of node: Directory.Node, _ change: inout DirectoryChange
    ) throws(Refusal) {
        guard node.state != state else { return }
        var node = node
        node.state = state
        node.replacement = NodeID(0)
        change.put(node)
        change.dependOnNodes()
    }

    /// Checks that another node can lead tablets.
    private func requireOther(than node: Directory.Node, _ verb: String) throws(Refusal) {
        let others = directory.nodes.filter {
            $0.id != node.id && $0.state == .serving && !$0.isWitness
        }
        guard !others.isEmpty else {
            throw invalid(
                "\(node.name) is the last node that serves: add another before you \(verb) it")
        }
    }

    /// Marks a node as leaving, so that its replicas move to other nodes.
    ///
    /// Refuses the order if the remaining nodes are too few for the copies of a tablet, or cannot
    /// keep the policy of a keyspace.
    private func remove(
        _ name: String, _ replacement: String?, _ review: OrderReview,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        var leaving = try node(named: name)
        try requireOther(than: leaving, "remove")
        if leaving.yieldsMajority { leaving.replacement = NodeID(0) }
        if let replacement {
            let other = try node(named: replacement)
            guard other.id != leaving.id, other.state == .serving else {
                throw invalid("\(replacement) cannot replace \(name): it does not serve")
            }
            guard other.isWitness == leaving.isWitness else {
                throw invalid(
                    "\(replacement) cannot replace \(name): one of them is a witness, which has no "
                        + "data")
            }
            leaving.replacement = other.id
        }
        try requireCopies(without: [leaving], named: name)
        guard leaving.state != .leaving || replacement != nil else { return }
        try requirePolicies(without: [leaving])
        leaving.state = .leaving
        try review.requireRemoval(of: [leaving], named: name)
        change.put(leaving)
        change.dependOnNodes()
    }

    /// Checks that the other nodes suffice for the copies of each tablet.
    func requireCopies(without leaving: [Directory.Node], named name: String) throws(Refusal) {
        // Witnesses store no data, so only other nodes count.
        let left = directory.nodes.count { node in
            node.state != .leaving && !node.isWitness && !leaving.contains { $0.id == node.id }
        }
        let most = directory.keyspaces.filter { !$0.isDropped && !$0.id.isSystem }.max {
            $0.replicas < $1.replicas
        }
        let copies =
            directory.tablets.map { tablet in
                // A joint configuration lists the old and the new voters.
                let isChanging = tablet.isJoint && !tablet.target.isEmpty
                let voters = isChanging ? tablet.target : tablet.voters
                return min(voters.withData.count, most?.replicas ?? 1)
            }.max() ?? 1
        guard left >= copies else {
            throw invalid(
                "without \(name) there would be \(left) nodes, and tablets have \(copies) "
                    + "copies: add a node first (tenon node invite)"
                    + (left >= 3 ? ", or lower --replicas of keyspace \(most?.name ?? "")" : ""))
        }
    }

    // MARK: Tablets

    private func move(
        _ id: TabletID, _ from: String, _ to: String, _ review: OrderReview,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        guard var tablet = tablet(id) else { throw noTablet(id) }
        let source = try node(named: from)
        let destination = try node(named: to)
        guard tablet.isSettled else {
            throw Refusal(
                .unavailable, "tablet \(id) is on its way already: try again later",
                retryAfterMilliseconds: 500)
        }
        guard !isBeingSplit(id) else { throw beingSplit(id) }
        guard let leaving = tablet.voters.first(where: { $0.node == source.id }) else {
            throw invalid("tablet \(id) has no replica on \(from)")
        }
        guard !tablet.isOn(destination.id) else {
            throw invalid("tablet \(id) has a replica on \(to) already")
        }
        guard destination.isWitness == leaving.isWitness || leaving.isWitness else {
            throw invalid(
                "\(to) is a witness, which has no data, and the replica on \(from) is a copy: name "
                    + "another node")
        }
        guard destination.state == .serving else {
            throw invalid("\(to) is \(destination.state.name): undrain it, or name another node")
        }
        try review.requireMove(of: tablet, from: source, to: destination)
        let number =
            isPlanted(.replicaAddedUnderOldID)
            ? InitialDirectory.replica(on: destination.id) : tablet.nextReplica
        let newcomer = Member(
            replica: number, node: destination.id, isWitness: destination.isWitness)
        tablet.target = (tablet.voters.filter { $0 != leaving } + [newcomer]).inOrder
        let rule = directory.keyspace(tablet.keyspace)?.policy.acknowledgement ?? .majority
        let layout = VoterLayout(directory.nodes.map { Placement.Node($0, isAlive: true) })
        tablet.targetAcknowledgement =
            layout.acknowledgement(
                of: tablet.target.map(\.node), asked: rule, inForce: tablet.acknowledgement.rule)
            ?? .majority
        change.noteManualMove(of: id)
        tablet.nextReplica = tablet.nextReplica.next
        change.put(tablet)
    }
}
