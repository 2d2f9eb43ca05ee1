import TenonCore
import TenonDirectory
import TenonOperations
import TenonReports
import TenonText
import TenonWire

/// The orders without which a planned loss would stop a keyspace: a switch-over, and lifts.
///
/// The procedure is a function of the directory. ``OperatorSteps`` gives and reverses its orders.
struct LossProcedure: Equatable, Sendable {
    /// The site whose majorities move away before the loss; nil for a sudden loss.
    let site: String?
    /// The keyspaces whose acknowledgement rule the drill lifts.
    let lifts: [String]

    /// The lifts of real data, each of which the operator must name.
    var userLifts: [String] { lifts.filter { $0 != TemporaryKeyspace.name } }

    /// Returns the procedure of a drill.
    ///
    /// - Throws: unless all keyspaces then take writes, and `--lift` names exactly the needed lifts.
    static func of(_ drill: DeployedDrill, losing loss: PlannedLoss, in directory: Directory)
        throws(InputError) -> Self
    {
        if drill.switchesOver, loss.site == nil {
            throw InputError("--switch-over moves one site: give one --lose, with dc= or city=")
        }
        let needed = try lifting(for: loss, after: drill.switchesOver ? loss.site : nil, directory)
        let stopped = try needed.stopped(by: loss, in: directory)
        guard stopped.isEmpty else {
            throw InputError(
                "the loss of \(loss.text) would stop \(stopped.joined(separator: ", ")): "
                    + needed.remedy(for: loss, in: directory))
        }
        if let extra = drill.lift.first(where: { !needed.lifts.contains($0) }) {
            throw InputError(
                "--lift \(extra): the loss of \(loss.text) stops no keyspace of this name: omit it")
        }
        let unnamed = needed.userLifts.filter { !drill.lift.contains($0) }
        guard unnamed.isEmpty else {
            throw InputError(
                "the loss of \(loss.text) would stop \(unnamed.joined(separator: ", ")), because "
                    + "of --ack: to lift this rule until the repair, add `\(options(unnamed))`. "
                    + "Meanwhile, a second loss can lose acknowledged writes")
        }
        return needed
    }

    private static func options(_ lifts: [String]) -> String {
        lifts.map { "--lift \($0)" }.joined(separator: " ")
    }

    /// Returns the procedure that lifts the rules of all keyspaces which the loss would stop.
    private static func lifting(for loss: PlannedLoss, after site: String?, _ directory: Directory)
        throws(InputError) -> Self
    {
        let plain = Self(site: site, lifts: [])
        let stopped = Set(try plain.stopped(by: loss, in: directory))
        let strict = directory.keyspaces.filter {
            $0.policy.acknowledgement != .majority && stopped.contains($0.name)
        }
        return Self(site: site, lifts: strict.map(\.name))
    }

    private func remedy(for loss: PlannedLoss, in directory: Directory) -> String {
        if let site { return "see `tenon site drain \(site) --voters --dry-run`" }
        if let site = loss.site, let other = try? Self.lifting(for: loss, after: site, directory),
            (try? other.stopped(by: loss, in: directory)) == []
        {
            let lifts = other.userLifts.isEmpty ? "" : " " + Self.options(other.userLifts)
            return "to drill its planned switch-over instead, add `--switch-over\(lifts)`"
        }
        return "choose another loss, or see `tenon topology check` for the policies"
    }

    /// Returns the keyspaces that the loss stops after these orders, now or after a planned move.
    func stopped(by loss: PlannedLoss, in directory: Directory) throws(InputError) -> [String] {
        let lifted = Set(directory.keyspaces.filter { lifts.contains($0.name) }.map(\.id))
        var later = directory
        for (place, tablet) in directory.tablets.enumerated() where !tablet.target.isEmpty {
            later.tablets[place].voters = tablet.target
            later.tablets[place].acknowledgement = tablet.targetAcknowledgement
        }
        let states =
            try switchedOver(directory, lifting: lifted).map { [$0] } ?? [directory, later]
        let names = states.flatMap { state in
            var state = state
            for place in state.tablets.indices where lifted.contains(state.tablets[place].keyspace)
            {
                state.tablets[place].acknowledgement = .majority
            }
            return TopologyCheck(state, down: loss.ids).stoppedKeyspaces
        }
        return Set(names).sorted()
    }

    /// Returns the directory after all moves of the switch-over; nil for a sudden loss.
    private func switchedOver(_ directory: Directory, lifting lifted: Set<KeyspaceID>)
        throws(InputError) -> Directory?
    {
        guard let site else { return nil }
        var directory = directory
        for place in directory.keyspaces.indices
        where lifted.contains(directory.keyspaces[place].id) {
            directory.keyspaces[place].lift = .first
        }
        do {
            let order = DirectoryOrder.forced(.site(SiteOrder(.drainVoters, site)))
            return try directory.rehearsing(order).forecast()
        } catch {
            throw InputError("--switch-over: \(error.message)")
        }
    }

    /// Throws unless the two-person rule lets `person` give all lifts at `time`.
    ///
    /// - Parameter person: the name in the drill's certificate; nil if there is none.
    func requireApprovals(for person: String?, in directory: Directory, at time: WallTime)
        throws(InputError)
    {
        for name in lifts {
            try directory.requireApproval(of: GuardedAction(.lift, name), for: person, at: time)
        }
    }

    /// Returns the loss that the drill may claim. A lift from before the drill counts too.
    func drilled(_ loss: PlannedLoss, in directory: Directory) -> DrilledLoss {
        let wasLifted = directory.keyspaces.contains {
            !$0.isDropped && $0.lift != nil
                && $0.policy.acknowledgement.level ?? .city <= loss.level
        }
        return DrilledLoss(
            loss.places, isSwitchOver: site != nil, isLifted: wasLifted || !lifts.isEmpty)
    }

    /// The lines of the plan.
    var steps: [String] {
        let names = lifts.joined(separator: ", ")
        let drain =
            site.map { ["switch-over: drain \($0) with its voters, until the repair"] } ?? []
        guard !lifts.isEmpty else { return drain }
        let lift =
            site == nil
            ? "lift: writes to \(names) stop from the fault until the drill lifts --ack"
            : "lift: the drill lifts --ack of \(names) before the fault"
        return drain + [lift + "; the rule returns after the repair"]
    }
}

extension Directory {
    /// Throws unless the two-person rule lets a person take an action.
    ///
    /// - Parameter person: the name in the client's certificate; nil without TLS.
    func requireApproval(of action: GuardedAction, for person: String?, at time: WallTime)
        throws(InputError)
    {
        let actor = person.map { Credential(.client($0), serial: "0", issuedAt: time) } ?? .insecure
        do {
            _ = try safeguards.approval(of: action, for: actor, at: time)
        } catch {
            throw InputError(error.message)
        }
    }
}
