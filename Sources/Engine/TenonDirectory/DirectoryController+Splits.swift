import TenonCore
package import TenonPlacement
import TenonWire

/// Plans and orders splits of tablets. `DirectoryState+Splits.swift` describes the steps of a
/// split.
extension DirectoryController {
    /// Returns the first record of the new tablet. The old tablet must have reported its new key
    /// range.
    ///
    /// - Parameter tablet: the record of the old tablet before the split.
    func newTablet(of split: TabletSplit, _ tablet: TabletDescriptor) -> TabletDescriptor {
        TabletDescriptor(
            id: split.newTablet, keyspace: tablet.keyspace, generation: split.newGeneration,
            lower: split.at, upper: tablet.upper, configuration: .first,
            voters: split.members.inOrder, acknowledgement: split.acknowledgement,
            nextReplica: (split.members.map(\.replica).max() ?? .none).next)
    }

    /// Whether a report of the old tablet shows that the split is done.
    func isDone(_ split: TabletSplit, by report: TabletDescriptor) -> Bool {
        report.generation == split.newGeneration && report.upper == split.at
    }

    /// Returns a change that deletes the records of finished splits, and plans outdated splits
    /// again.
    ///
    /// A split is outdated if the tablet's members changed after the split was planned. An outdated
    /// split never took effect, because the leader only proposes a split with the planned members.
    /// The new plan gives the new tablet another number.
    ///
    /// The record of a dropped tablet exists until the planned replicas are removed, too. So the
    /// record of its split is deleted last.
    func unfinishedSplitChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        guard var numbers = state.numbers else { return change }
        let first = numbers
        for split in state.splits where !change.isFull {
            guard let tablet = state.tablet(split.tablet) else {
                change.delete(.split(split.tablet))
                continue
            }
            if state.tablet(split.newTablet) != nil {
                if let report = reports[split.newTablet], report.leader != NodeID(0) {
                    change.delete(.split(split.tablet))
                }
            } else if tablet.generation == split.generation, tablet.isSettled,
                tablet.configuration != split.configuration, !isDropped(tablet)
            {
                reached(.splitPlannedAnew)
                if let cause = state.borderCauses[split.newTablet] {
                    change.loosenBorder(of: numbers.tablet, cause: cause)
                }
                state.planSplit(of: tablet, at: split.at, newTablet: numbers.tablet, &change)
                numbers.tablet = numbers.tablet.next
            }
        }
        if numbers != first { change.put(numbers) }
        return change
    }

    /// Returns a change that plans splits at the borders of homes.
    ///
    /// A tablet can contain such a border after its keyspace was altered, or if another split of
    /// the tablet came first.
    ///
    /// - Complexity: O(borders · (splits + log tablets)).
    func homeSplitChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        guard var numbers = state.numbers else { return change }
        let first = numbers
        let directory = state.directory
        var touched: Set<TabletID> = []
        for keyspace in directory.keyspaces where !keyspace.isDropped {
            for border in keyspace.policy.borders where !change.isFull {
                guard let tablet = directory.tablet(of: keyspace.id, holding: border),
                    tablet.lower < border, tablet.isSettled, !tablet.voters.isEmpty,
                    !state.isBeingSplit(tablet.id), touched.insert(tablet.id).inserted,
                    state.hasRoom(forTablets: touched.count)
                else { continue }
                state.planSplit(of: tablet, at: border, newTablet: numbers.tablet, &change)
                numbers.tablet = numbers.tablet.next
            }
        }
        if numbers != first { change.put(numbers) }
        return change
    }

    /// The orders to split tablets, each with the nodes that get the order in every round.
    ///
    /// At first, these are the voters of the old tablet. After the directory has recorded the new
    /// tablet, its voters get the order until its leader has sent a report. Dropped tablets are not
    /// split.
    var splitOrders: [(order: TabletSplit, nodes: [NodeID])] {
        state.splits.compactMap { split in
            guard let tablet = state.tablet(split.newTablet) ?? state.tablet(split.tablet),
                !isDropped(tablet)
            else { return nil }
            return (split, tablet.voters.map(\.node))
        }
    }

    /// Whether the planner must not change a tablet's members now, because the tablet is part of a
    /// split. The planner may still complete a change of members that began before the split.
    func isHeld(_ tablet: TabletDescriptor) -> Bool {
        tablet.isSettled
            && (state.isBeingSplit(tablet.id)
                || reports[tablet.id]?.hasLostSplit(of: tablet) == true)
    }

    // MARK: Size

    /// Takes the request of a tablet's leader to split a tablet that has grown too large.
    package mutating func take(_ request: SplitRequest) {
        splitRequests[request.tablet] = request
        // Leaders also ask for splits that only a full disk would justify.
        if splittable(request) != nil { hasNews = true }
    }

    /// Returns a change that plans the requested splits by size, as far as they may begin now.
    ///
    /// All requests are then forgotten. A leader repeats the request while its tablet is too large.
    mutating func sizeSplitChange(now: Instant) -> DirectoryChange {
        var change = DirectoryChange(state)
        let due = splitRequests.values.sorted { $0.tablet < $1.tablet }
        splitRequests = [:]
        guard var numbers = state.numbers else { return change }
        let first = numbers
        var underWay = state.splits.count
        for request in due where !change.isFull {
            guard underWay < SizeSplits.underWayMax, let tablet = splittable(request),
                state.hasRoom(forTablets: underWay - state.splits.count + 1),
                sizeSplits.beginIfAllowed(tablet.id, now: now)
            else { continue }
            reached(.splitBySize)
            underWay += 1
            change.loosenBorder(of: numbers.tablet, cause: .size)
            state.planSplit(of: tablet, at: request.at, newTablet: numbers.tablet, &change)
            numbers.tablet = numbers.tablet.next
        }
        if numbers != first { change.put(numbers) }
        return change
    }

    /// Returns the tablet of a split request, or nil if the tablet must not be split now. The split
    /// must be worth its cost (`SizeSplits.isWorthIt`).
    private func splittable(_ request: SplitRequest) -> TabletDescriptor? {
        guard let tablet = splittable(request.tablet, in: request.generation, at: request.at),
            let keyspace = state.directory.keyspace(tablet.keyspace),
            SizeSplits.isWorthIt(request, above: splitBound(of: tablet, in: keyspace))
        else { return nil }
        return tablet
    }

    /// Returns the size above which a tablet is split, with the present space of the nodes.
    private func splitBound(of tablet: TabletDescriptor, in keyspace: Directory.Keyspace) -> UInt64
    {
        let own = Set((tablet.voters + tablet.learners).withData.map(\.node))
        let nodes = state.directory.nodes.filter { $0.state == .serving && !$0.isWitness }.map(\.id)
        return SizeSplits.bound(
            within: keyspace.splitBytesMin...keyspace.splitAboveBytes,
            ownSpaces: nodes.filter(own.contains).compactMap { measures.spaces[$0] },
            otherSpaces: nodes.filter { !own.contains($0) }.compactMap { measures.spaces[$0] })
    }

    /// Returns a tablet if the directory may split it at `key` without an operator's order.
    ///
    /// The tablet's key range must still be the measured range, its members must be settled, and
    /// its keyspace must allow such splits.
    func splittable(_ id: TabletID, in generation: Generation, at key: Bytes) -> TabletDescriptor? {
        guard let tablet = state.tablet(id), tablet.id != .directory,
            tablet.generation == generation, tablet.isSettled, !tablet.voters.isEmpty,
            !state.isBeingSplit(tablet.id), key > tablet.lower, key.count <= Limits.borderBytesMax,
            tablet.upper.map({ key < $0 }) ?? true,
            let keyspace = state.directory.keyspace(tablet.keyspace), !keyspace.isDropped,
            keyspace.splitAboveBytes > 0
        else { return nil }
        return tablet
    }
}
