internal import TenonCore
internal import TenonDirectory
internal import TenonWire

/// A decision of the directory to give a tablet other voters, with the facts to judge it (Rule R6).
struct VoterChange {
    let tablet: TabletID
    /// The present voters; empty for a new tablet.
    let old: [NodeID]
    let new: [NodeID]
    /// The promises of each directory on which the decision may rest. The decision is wrong only
    /// if it breaks all of them.
    let promises: [TabletPromise]
    /// The orders that operators have sent so far.
    var orders: [DirectoryOrder] = []
    /// The nodes that must seem well to the directory's leader.
    var soundNodes: [NodeID] = []

    /// The problems with which a node acknowledges no write.
    private static let broken: RepairRecord.Troubles = [.absent, .full, .stalled]

    /// The nodes that get a voter.
    var newcomers: [NodeID] { new.filter { !old.contains($0) } }

    /// The broken rule; nil if the decision is right.
    var failure: CheckFailure? {
        let failures = promises.compactMap(failure(under:))
        return failures.count == promises.count ? failures.last : nil
    }

    /// The broken rule if the tablet merges into a tablet with the `new` voters.
    var failureOfMerge: CheckFailure? {
        let problems = promises.compactMap(lostPromise)
        guard problems.count == promises.count, let problem = problems.last else { return nil }
        return CheckFailure(
            .survivalKept, "tablet \(tablet) merges from the nodes \(old) to \(new), and \(problem)"
        )
    }

    /// Whether an operator has forced a move to one of the newcomers.
    var isForcedMove: Bool {
        orders.contains { if case .forced(let order) = $0 { isMove(order) } else { false } }
    }

    private func failure(under promise: TabletPromise) -> CheckFailure? {
        guard !isForcedMove else { return nil }
        let subject = "tablet \(tablet) goes from the nodes \(old) to \(new)"
        if let problem = lostCopies(promise) ?? lostPromise(promise) ?? lostSite(promise) {
            return CheckFailure(.survivalKept, "\(subject), and \(problem)")
        }
        // A new tablet has nothing to copy.
        guard !old.isEmpty, let node = newcomers.first(where: { isUnfit($0, promise) }) else {
            return nil
        }
        return CheckFailure(.targetsWork, "\(subject), but node \(node) is sick, absent or full")
    }

    private func lostCopies(_ promise: TabletPromise) -> String? {
        let least = old.isEmpty ? promise.votersMin : min(old.count, promise.votersMin)
        guard new.count >= least else { return "needs at least \(least) voters" }
        let before = old.count { works($0, promise) }
        let after = new.count {
            promise.directory.repair.troubles(of: $0).isDisjoint(with: Self.broken)
        }
        guard after < min(before, new.count), !isAsked(promise) else { return nil }
        return "keeps only \(after) of \(before) copies on working nodes"
    }

    private func lostPromise(_ promise: TabletPromise) -> String? {
        // A node that leaves in silence is already lost.
        let hasLost = old.contains { promise.isLeaving($0) && !works($0, promise) }
        guard !old.isEmpty, !hasLost, !isAsked(promise) else { return nil }
        // The directory survives the largest loss that the remaining nodes allow (Rule G1).
        let hasLeaving = promise.directory.hasLeavingNode
        let promised = promise.keyspace?.policy.survive ?? (hasLeaving ? .node : .city)
        for level in FailureLevel.allCases where level <= promised {
            guard promise.fatalSites(of: old, at: level)?.isEmpty == true,
                let site = promise.fatalSites(of: new, at: level)?.min()
            else { continue }
            return "no longer survives the loss of \(site)"
        }
        return nil
    }

    private func lostSite(_ promise: TabletPromise) -> String? {
        guard isForBalance(promise), let before = promise.fatalSites(of: old, at: .city),
            let city = promise.fatalSites(of: new, at: .city)?.subtracting(before).min()
        else { return nil }
        return "depends on \(city) only for balance"
    }

    /// Whether an operator has asked for a change that may lower the tablet's survival.
    private func isAsked(_ promise: TabletPromise) -> Bool {
        let leaving = promise.directory.nodes.filter { $0.state == .leaving }
        let isForced = orders.contains { order in
            switch order {
            case .forced(.remove(let name, _)): leaving.contains { $0.name == name }
            case .forced(.site(let order)):
                order.action == .remove && leaving.contains { $0.places.contains(order.site) }
            default: false
            }
        }
        return isForced || old.count > promise.replicas || promise.hasDrainedSite
            || !old.allSatisfy(promise.admits)
    }

    /// Whether the balance of counts or of load is the only possible reason for the change.
    private func isForBalance(_ promise: TabletPromise) -> Bool {
        let policy = promise.keyspace?.policy ?? PlacementPolicy()
        return old.count == new.count && policy.homes.isEmpty && policy.failover.isEmpty
            && policy.acknowledgement == .majority && !promise.shareHost(old)
            && old.allSatisfy { works($0, promise) && !promise.isLeaving($0) }
            && !isAsked(promise) && !orders.contains(where: isMove)
    }

    private func works(_ node: NodeID, _ promise: TabletPromise) -> Bool {
        soundNodes.contains(node) && promise.directory.repair.troubles(of: node).isEmpty
    }

    private func isUnfit(_ node: NodeID, _ promise: TabletPromise) -> Bool {
        !promise.directory.repair.troubles(of: node).isDisjoint(with: Self.broken.union(.slow))
    }

    private func isMove(_ order: DirectoryOrder) -> Bool {
        guard case .moveReplica(tablet, _, let name) = order,
            let node = promises.last?.directory.node(named: name)
        else { return false }
        return newcomers.contains(node.id)
    }
}
