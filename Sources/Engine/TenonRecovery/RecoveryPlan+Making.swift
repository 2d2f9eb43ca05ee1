package import TenonCore
import TenonRaft
import TenonWire

/// Makes a plan as a pure function of the survivors' reports (Rule C10).
extension RecoveryPlan {
    /// The largest difference between the version of a write and the clock of the machine that
    /// makes the plan (Rule S2).
    package static let clockMargin = TimeSpan.milliseconds(500)

    /// The upper 32 bits of an epoch count recoveries. The lower 32 bits are random, so two
    /// independent recoveries begin different epochs.
    private static let epochCounterShift: UInt64 = 32

    /// Returns a plan for all tablets that have no majority without the nodes `names`.
    ///
    /// - Parameters:
    ///   - lostAt: the time of the loss. No lost node has accepted writes after this time.
    ///   - abandoned: the tablets whose data the operator gives up if no survivor has a whole copy.
    ///   - acceptingTorn: the keyspaces that keep all surviving entries, even if this tears
    ///     transactions. Before it applies the plan, the caller passes the same names to
    ///     ``requireWholeTransactions(_:accepting:)``.
    /// - Throws: ``RecoveryError``, an error of planning.
    /// - Complexity: O(reports · tablets²).
    package static func make(
        from reports: [SurvivorReport], lost names: [String], lostAt: WallTime,
        abandoned: Set<TabletID> = [], acceptingTorn: Set<String> = [],
        using generator: inout some RandomNumberGenerator
    ) throws(RecoveryError) -> RecoveryPlan {
        try requireOneCluster(reports)
        // Before cluster version 5, an older program may have to apply the plan (Rule U1).
        let hasVersion5 = reports.contains { $0.directory.logic.inForce >= .rangeTransactions }
        let reports = hasVersion5 ? WitnessLogs.joined(reports) : reports
        let survey = try SurvivorSurvey(reports, lost: names)
        var plan = RecoveryPlan(
            cluster: reports[0].cluster, epoch: reports[0].epoch,
            newEpoch: epoch(after: reports[0].epoch, using: &generator), lost: survey.lost,
            survivors: survey.survivors, missing: survey.missing,
            lossEnd: WallTime(
                milliseconds: lostAt.milliseconds
                    + UInt64(RecoveryPlan.clockMargin.wholeMilliseconds)),
            tablets: [], abandoned: [])
        var hopeless: [(tablet: TabletID, reasons: [String])] = []
        var standing: Set<TabletID> = []
        for id in survey.tablets where !survey.isMerged(id) {
            switch try survey.judge(id) {
            case .standsByItself: standing.insert(id)
            case .recoverable(let tablet): plan.tablets.append(tablet)
            case .notCreatedYet: plan.newTablets.append(id)
            case .hopeless where abandoned.contains(id): plan.abandoned.append(id)
            case .hopeless(let reasons): hopeless.append((id, reasons))
            }
        }
        guard hopeless.isEmpty else { throw .noWholeCopy(hopeless) }
        guard !plan.tablets.isEmpty || !plan.abandoned.isEmpty else {
            guard plan.newTablets.isEmpty else { throw .notCreatedYet(plan.newTablets) }
            throw .nothingToDo(lost: survey.lost.map(\.name))
        }
        if hasVersion5 {
            survey.restoreDirectory(in: &plan)
            let evidence = TwoSiteEvidence(reports: reports, directory: survey.directory)
            plan.complete = evidence.completeTablets(of: plan)
        }
        survey.review(of: plan, standing: standing).mend(&plan, accepting: acceptingTorn)
        return plan
    }

    private static func requireOneCluster(
        _ reports: [SurvivorReport]
    ) throws(RecoveryError) {
        guard let first = reports.first else { throw .noReports }
        for (place, report) in reports.enumerated() {
            guard report.cluster == first.cluster else {
                throw .otherCluster(
                    name: report.name, report.cluster, other: first.name, first.cluster)
            }
            guard report.epoch == first.epoch else {
                throw .otherEpoch(name: report.name, report.epoch, other: first.name, first.epoch)
            }
            guard !reports[..<place].contains(where: { $0.node == report.node }) else {
                throw .reportedTwice(name: report.name)
            }
        }
    }

    private static func epoch(
        after old: Epoch, using generator: inout some RandomNumberGenerator
    ) -> Epoch {
        let count = (old.rawValue >> epochCounterShift) + 1
        return Epoch(count << epochCounterShift | (generator.next() >> epochCounterShift))
    }
}

/// The reports of all survivors, and the judgement on each tablet.
private struct SurvivorSurvey {
    enum Judgement {
        /// The tablet has lost no voter, or can commit without the lost nodes.
        case standsByItself
        case recoverable(RecoveryPlan.Tablet)
        /// The survivors create the tablet only after their start, and it will have no majority.
        case notCreatedYet
        /// No survivor has a whole copy of the data. The texts name the problem of each copy.
        case hopeless([String])
    }

    let reports: [SurvivorReport]
    let lost: [RecoveryPlan.Node]
    let survivors: [RecoveryPlan.Node]
    let missing: [RecoveryPlan.Node]
    /// The newest copy of the directory that a survivor saved.
    let directory: Directory

    /// The gap between the highest known number of a configuration and the new number.
    /// Configurations that only the lost nodes knew have numbers in this gap.
    private static let generationStep: UInt64 = 1 << 16

    init(_ reports: [SurvivorReport], lost names: [String]) throws(RecoveryError) {
        self.reports = reports.sorted { $0.node < $1.node }
        var newest = reports[0].directory
        for report in reports where report.directory.version > newest.version {
            newest = report.directory
        }
        directory = newest
        var known = newest.nodes.map {
            RecoveryPlan.Node(
                id: $0.id, name: $0.name, address: $0.addresses.joined(separator: "+"))
        }
        for report in reports where !known.contains(where: { $0.id == report.node }) {
            let own = report.directory.node(report.node)
            known.append(
                RecoveryPlan.Node(
                    id: report.node, name: report.name, address: own?.address ?? ""))
        }
        known.sort { $0.id < $1.id }
        let reported = Set(reports.map(\.node))
        var lost: [RecoveryPlan.Node] = []
        for name in names {
            guard let node = known.first(where: { $0.name == name }) else {
                throw .unknownNode(name: name, known: known.map(\.name))
            }
            guard !reported.contains(node.id) else { throw .lostNodeReported(name: name) }
            if !lost.contains(node) { lost.append(node) }
        }
        guard !lost.isEmpty else { throw .nobodyLost }
        self.lost = lost.sorted { $0.id < $1.id }
        survivors = known.filter { reported.contains($0.id) }
        missing = known.filter { node in
            !reported.contains(node.id) && !lost.contains(node)
        }
    }

    /// All tablets that the directory or a report names, sorted by number. Tablet 1, the directory,
    /// comes first.
    var tablets: [TabletID] {
        let named = directory.tablets.filter { !$0.voters.isEmpty }.map(\.id)
        let held = reports.flatMap { $0.tablets.map(\.tablet) }
        return Set(named + held + unappliedSplits.map(\.split.newTablet)).sorted()
    }

    /// Whether a whole copy of another tablet has taken over the keys of this tablet. A copy from
    /// before the freeze must not serve again, and a missing copy is no loss (Rule M6).
    func isMerged(_ id: TabletID) -> Bool {
        let held = copies(of: id).map { ($0.copy.keyspace, $0.copy.lower, $0.copy.generation) }
        let recorded = directory.tablets.filter { $0.id == id }.map {
            ($0.keyspace, $0.lower, $0.generation)
        }
        guard let (keyspace, lower, generation) = (held + recorded).max(by: { $0.2 < $1.2 }),
            generation > .none
        else { return false }
        let heirs = reports.flatMap(\.tablets).filter {
            $0.generation > generation && $0.keyspace == keyspace && $0.hasData
                && KeyInterval(lower: $0.lower, upper: $0.upper).contains(lower)
        }
        // The receiver may have all its replicas on nodes without a report.
        if recorded.isEmpty, let heir = directory.tablet(of: keyspace, holding: lower),
            heir.generation > generation, case .standsByItself? = try? judge(heir.id)
        {
            return true
        }
        // The last page may be in a copy that the recovery cuts.
        return heirs.contains { heir in
            copies(of: heir.tablet).filter(\.copy.hasData).newest.map {
                $0.copy.generation >= heir.generation
            } ?? false
        }
    }

    /// Returns the facts that decide about the transactions over tablets.
    func review(of plan: RecoveryPlan, standing: Set<TabletID>) -> TransactionReview {
        let setBack = plan.tablets.filter { tablet in
            copies(of: tablet.tablet).contains {
                $0.node == tablet.chosen.node && lacksMerge($0.copy)
            }
        }
        return TransactionReview(
            reports: reports, directory: directory, tablets: tablets, standing: standing,
            merged: Set(tablets.filter(isMerged)), setBack: setBack.map(\.tablet))
    }

    /// Whether the directory records a merge that a copy lacks. If the source is removed, its keys
    /// lose all their writes.
    private func lacksMerge(_ copy: SurvivorReport.Tablet) -> Bool {
        guard let border = copy.upper, copy.generation > .none else { return false }
        return directory.tablets.contains {
            $0.id == copy.tablet && $0.generation > copy.generation && $0.keys.contains(border)
        }
    }

    /// Returns the survivors' copies of a tablet.
    private func copies(of id: TabletID) -> [Held] { reports.copies(of: id) }

    /// Adds the records to the plan that the survivors know, and the chosen copy of tablet 1 lacks.
    func restoreDirectory(in plan: inout RecoveryPlan) {
        let newest = tablets.filter { !isMerged($0) }.compactMap {
            copies(of: $0).filter(\.copy.hasData).newest?.copy
        }
        plan.directory = RestoredDirectory(directory, copies: newest, plan, reports)
        plan.directory?.retire(reports.compactMap(\.lastRemoved) + tablets.filter(isMerged))
        plan.listsAllSurvivors = survivors.allSatisfy { directory.node($0.id) != nil }
    }

    func judge(_ id: TabletID) throws(RecoveryError) -> Judgement {
        let held = copies(of: id)
        let whole = held.filter { $0.copy.verdict.isWhole }
        let withData = held.filter { $0.copy.hasData }
        guard let chosen = withData.newest, let membership = chosen.copy.membership else {
            return judge(id, without: held)
        }
        let voting = whole.map { $0.copy.member(on: $0.node) }
        // The tablet may have moved to other nodes while the node of this copy was down.
        let newer = recordedMembership(of: id, after: membership.number)
        guard isStuck(newer ?? membership, whole: voting) else { return .standsByItself }
        let usable = withData.map { $0.copy.member(on: $0.node) }
        let own = chosen.copy.member(on: chosen.node)
        let members = membership.members + [own, chosen.copy.continued].compactMap(\.self)
        let voters = usable.filter { members.contains($0) }.inOrder
        let committed = withData.map { $0.copy.committedVersion }.max() ?? .zero
        // An open transaction aborts if the other participants have forgotten its commit.
        let belowOpen = chosen.copy.transactions.lowestVote?.previous ?? committed
        return .recoverable(
            RecoveryPlan.Tablet(
                tablet: id, chosen: own, last: chosen.copy.last,
                term: (held.map { max($0.copy.term, $0.copy.last.term) }.max() ?? .zero).next,
                commit: min(
                    chosen.copy.last.index, withData.map { $0.copy.commit }.max() ?? .zero),
                membership: try configuration(
                    of: id, voters, after: withData.compactMap { $0.copy.membership?.number }),
                lossStart: lacksMerge(chosen.copy) ? .zero : min(committed, belowOpen),
                lastVersion: chosen.copy.lastVersion, isOutdated: newer != nil,
                copies: held.map { copy($0.copy, on: $0.node, beside: chosen.copy) }))
    }

    /// Judges a tablet that can continue from none of its copies `held`.
    private func judge(_ id: TabletID, without held: [Held]) -> Judgement {
        let isAbsent = held.allSatisfy(\.copy.isWitness)
        let coming = isAbsent ? unappliedSplits.first { $0.split.newTablet == id } : nil
        let recorded = directory.tablets.first { $0.id == id }?.voters
        let voters = recorded ?? coming?.split.members ?? []
        if let coming, coming.replicas.withData.contains(where: { voters.contains($0) }) {
            return isStuck(coming) ? .notCreatedYet : .standsByItself
        }
        let isLost = voters.isEmpty || lacksMajority(voters, whole: [])
        return isLost ? .hopeless(held.map { reason($0.node, $0.copy) }) : .standsByItself
    }

    /// Returns the voters of a tablet as the directory records them; nil unless the number of this
    /// configuration is above `number`.
    private func recordedMembership(of id: TabletID, after number: Generation) -> Membership? {
        guard let recorded = directory.tablets.first(where: { $0.id == id }),
            recorded.configuration > number
        else { return nil }
        // The record of a joint configuration has no sites, so only the majority can be checked.
        return try? Membership(
            incoming: recorded.voters, number: recorded.configuration,
            acknowledgement: recorded.isJoint ? .majority : recorded.acknowledgement)
    }

    /// The splits that the survivors apply only after their start.
    private var unappliedSplits: [UnappliedSplit] {
        let parents = reports.flatMap(\.tablets).filter { !$0.splits.isEmpty }.map(\.tablet)
        return Set(parents).sorted().flatMap { id in
            let whole = copies(of: id).filter { $0.copy.verdict.isWhole }
            let splits = whole.filter { $0.copy.hasData }.newest?.copy.splits ?? []
            return splits.map { split in
                let replicas = split.members.filter { member in
                    whole.contains { $0.node == member.node }
                }
                return UnappliedSplit(split: split, replicas: replicas)
            }
        }
    }

    /// Whether the new tablet of a split will not be able to commit.
    private func isStuck(_ coming: UnappliedSplit) -> Bool {
        let membership = try? Membership(
            incoming: coming.split.members, acknowledgement: coming.split.acknowledgement)
        return membership.map { isStuck($0, whole: coming.replicas) } ?? false
    }

    /// Whether the tablet has lost a voter and can no longer commit. This depends on the majorities
    /// of its configuration, and on its acknowledgement rule (Rule C6).
    private func isStuck(_ membership: Membership, whole: [Member]) -> Bool {
        let voters = membership.incoming + membership.outgoing
        guard hasLostVoter(voters) else { return false }
        return !membership.canCommit { replica in
            voters.contains { $0.replica == replica && answers($0, whole: whole) }
        }
    }

    /// Whether the tablet has lost a voter and its majority. Only the directory knows these voters,
    /// because no survivor has a whole copy.
    private func lacksMajority(_ voters: [Member], whole: [Member]) -> Bool {
        hasLostVoter(voters) && voters.count { answers($0, whole: whole) } * 2 <= voters.count
    }

    /// Whether a voter is on a lost node.
    private func hasLostVoter(_ voters: [Member]) -> Bool {
        voters.contains { member in lost.contains { $0.id == member.node } }
    }

    /// Whether a voter can answer after the recovery. Replicas of missing nodes count as whole.
    private func answers(_ member: Member, whole: [Member]) -> Bool {
        whole.contains(member) || missing.contains { $0.id == member.node }
    }

    /// Returns the new configuration of a tablet, with the survivors as voters.
    ///
    /// The configuration always has the plain majority rule, because all survivors may be in the
    /// same site. When the tablet has voters in other sites, the planner restores the rule of the
    /// policy.
    private func configuration(
        of id: TabletID, _ voters: [Member], after known: [Generation]
    ) throws(RecoveryError) -> Membership {
        let reported = reports.compactMap { report in
            report.directory.tablets.first { $0.id == id }?.configuration
        }
        let highest = (known + reported + liftableNumbers(of: id)).max() ?? .first
        do throws(DecodingError) {
            return try Membership(
                incoming: voters,
                number: Generation(highest.rawValue + SurvivorSurvey.generationStep))
        } catch {
            throw .plannedWithDefect(id, error)
        }
    }

    /// A lift raises the number of a tablet above all numbers in its keyspace (Rule C13).
    private func liftableNumbers(of id: TabletID) -> [Generation] {
        guard
            let keyspace = copies(of: id).newest.flatMap({ directory.keyspace($0.copy.keyspace) }),
            keyspace.policy.acknowledgement != .majority
        else { return [] }
        return directory.tablets.filter { $0.keyspace == keyspace.id }.map(\.configuration)
    }

    /// Returns the description of a copy, with the entries that the recovery cuts.
    private func copy(
        _ copy: SurvivorReport.Tablet, on node: NodeID, beside chosen: SurvivorReport.Tablet
    ) -> RecoveryPlan.Copy {
        var cut: ClosedRange<LogIndex>?
        let common = chosen.lastCommonIndex(with: copy)
        if copy.verdict.isWhole, copy != chosen, copy.last.index > common {
            cut = common.next...copy.last.index
        }
        return RecoveryPlan.Copy(
            member: Member(replica: copy.replica, node: node), last: copy.last,
            problem: copy.verdict.isWhole ? "" : reason(node, copy), cut: cut)
    }

    private func reason(_ node: NodeID, _ copy: SurvivorReport.Tablet) -> String {
        let name = survivors.first { $0.id == node }?.name ?? "node \(node)"
        if copy.isWitness { return "a witness on \(name), which has no data" }
        if copy.verdict.isWhole { return "an empty copy on \(name), which waits for its data" }
        return "\(copy.verdict.name) on \(name): \(copy.verdict.reason)"
    }
}

/// A split that the survivors apply only after their start.
private struct UnappliedSplit {
    let split: TabletSplit
    /// The replicas of the new tablet that the survivors then create.
    let replicas: [Member]
}
