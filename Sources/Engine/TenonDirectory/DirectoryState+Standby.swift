import TenonCore
package import TenonWire

/// Orders about the pair of a primary and its standby (Rules B8, B9).
extension DirectoryState {
    func changePair(
        _ order: StandbyOrder, in epoch: Epoch, at time: WallTime, _ change: inout DirectoryChange
    ) throws(Refusal) {
        switch order {
        case .pair(let wanted): try pair(wanted, in: epoch, at: time, &change)
        case .unpair: try unpair(in: epoch, at: time, &change)
        case .step(let step, let stamp): try take(step, from: stamp, in: epoch, at: time, &change)
        case .report(var progress, let run):
            try requireFollower(run)
            guard progress.sequence >= directory.standby?.sequence ?? 0 else { return }
            progress.wishes = directory.standby?.wishes ?? StandbyProgress.Wishes()
            progress.reportedAt = time
            change.put(progress)
        case .wish(let wishes):
            guard try pairing().role == .standby else { throw noStandby }
            var progress = directory.standby ?? StandbyProgress()
            progress.wishes = wishes
            change.put(progress)
        case .mirror(let primary, let run):
            try requireFollower(run)
            let next = rules.mirroring(primary, at: time)
            guard next.encoded().count <= AccessRules.bytesMax else {
                throw invalid("the access rules would exceed \(AccessRules.bytesMax) bytes")
            }
            guard next.encoded() != rules.encoded() else { return }
            change.put(next, at: time, isRestricting: next.restricts(rules))
        }
    }

    /// Whether a credential is the follower's, and the cluster is the standby.
    func isFollowing(_ actor: Credential) -> Bool {
        rules.pairing.map { $0.role == .standby && $0.isFollower(actor) } ?? false
    }

    /// Refuses an order that only the primary takes, because the follower would undo it.
    package func requireRole(for order: DirectoryOrder, by actor: Credential) throws(Refusal) {
        guard let pairing = rules.pairing, pairing.role != .primary, !isFollowing(actor) else {
            return
        }
        let isAllowed =
            switch order {
            // The standby has its own placement.
            case .createKeyspace, .alterKeyspace: pairing.role == .standby
            case .dropKeyspace, .beginUndo: false
            case .key(.destroy(_, let id)): directory.keyspace(id)?.isDropped != false
            case .access(let order): order.concernsOnlyOwnCluster
            default: true
            }
        guard !isAllowed else { return }
        throw invalid(
            "this cluster is not the primary: give the order at \(pairing.partnerEndpoints)")
    }

    private var noStandby: Refusal {
        invalid("this cluster is not the standby: see `tenon standby status`")
    }

    private func pairing() throws(Refusal) -> Pairing {
        guard let pairing = rules.pairing, pairing.isPaired else {
            throw invalid("this cluster has no partner: see `tenon standby create`")
        }
        return pairing
    }

    private func requireFollower(_ run: UInt32) throws(Refusal) {
        guard try pairing().role == .standby else { throw noStandby }
        guard try pairing().run == run else { throw invalid("another follower has taken over") }
    }

    /// Writes the pairing. Each tablet stops serving by the former role and run (Rule P1).
    private func put(_ pairing: Pairing, at time: WallTime, _ change: inout DirectoryChange) {
        var next = rules
        next.pairing = pairing
        let old = rules.pairing
        let isFenced =
            (old?.role, old?.run, old?.follower) != (pairing.role, pairing.run, pairing.follower)
        if isFenced { next.pairing?.floor = rules.nextVersion(at: time) }
        change.put(next, at: time, isRestricting: isFenced)
    }

    private func pair(
        _ wanted: Pairing, in epoch: Epoch, at time: WallTime, _ change: inout DirectoryChange
    ) throws(Refusal) {
        try requireName(wanted.follower, of: "principal")
        var next = try rules.pairing?.isPaired == true ? pairing() : begin(wanted, epoch, time)
        guard next.partner == wanted.partner else {
            throw invalid(
                "this cluster has the partner \(next.partner): see `tenon standby remove`")
        }
        next.partnerEndpoints = wanted.partnerEndpoints
        next.follower = wanted.follower
        next.recipient = wanted.recipient
        // No recovery key has this generation, so agents can tell the files of both apart.
        next.recipient?.generation = 0
        guard next != rules.pairing else { return }
        put(next, at: time, &change)
        if next.role == .standby, directory.standby == nil { change.put(StandbyProgress()) }
    }

    /// Returns the first record of a pair.
    private func begin(_ wanted: Pairing, _ epoch: Epoch, _ time: WallTime) throws(Refusal)
        -> Pairing
    {
        let own = rules.pairing?.term ?? 0
        guard wanted.isPaired,
            wanted.role == .standby || wanted.role == .primary && wanted.term == max(own, 1)
        else { throw invalid("a pair begins with a primary in its own term, and a standby") }
        let used = directory.keyspaces.first { !$0.id.isSystem && $0.id != .default }
        if wanted.role == .standby, let used {
            throw invalid("a standby must begin empty, but has the keyspace \(used.name)")
        }
        var first = Pairing(
            wanted.role, term: wanted.term, partner: wanted.partner, at: wanted.partnerEndpoints,
            follower: wanted.follower)
        first.stamp = Timestamp(time)
        first.epoch = epoch
        guard wanted.role == .primary else { return first }
        first.gaps = rules.pairing?.gaps ?? []
        first.takeover = rules.pairing?.takeover
        return first
    }

    private func unpair(in epoch: Epoch, at time: WallTime, _ change: inout DirectoryChange)
        throws(Refusal)
    {
        guard var next = rules.pairing, next.isPaired else { return }
        if let progress = directory.standby {
            guard progress.isWhole(in: epoch) || progress.target == .zero else {
                throw invalid(
                    "the standby has only a part of a round: let `tenon standby run` finish it")
            }
            change.delete(.standby)
        }
        next.role = .primary
        next.partner = .none
        next.partnerEndpoints = ""
        next.follower = ""
        next.recipient = nil
        put(next, at: time, &change)
    }

    private func take(
        _ step: Pairing.Step, from stamp: Timestamp, in epoch: Epoch, at time: WallTime,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        let old = try pairing()
        guard old.stamp == stamp else {
            throw invalid("the role has changed meanwhile: see `tenon standby status`")
        }
        let now = Timestamp(time)
        put(try old.after(step, progress: directory.standby, in: epoch, at: now), at: time, &change)
        switch step {
        case .follow(_, let takeover):
            var progress = StandbyProgress()
            progress.through = takeover.since
            progress.target = takeover.since
            if old.losesNothing(in: takeover, now: epoch) {
                progress.readAt = max(now, old.fencedAt).nextMark
                progress.epoch = epoch
            }
            change.put(progress)
        case .cancel:
            guard var progress = directory.standby else { return }
            progress.wishes.until = nil
            change.put(progress)
        case .open where directory.standby != nil: change.delete(.standby)
        default: break
        }
    }
}

extension AccessOrder {
    /// Whether the follower keeps the effect of the order.
    fileprivate var concernsOnlyOwnCluster: Bool {
        switch self {
        case .revokeCertificates, .invite, .inviteSuccessor, .consentToSuccessor, .trimAudit,
            .safeguard(.breakGlass):
            true
        case .safeguard(.approve(let action, _)), .safeguard(.withdraw(let action)):
            !action.kind.isStanding
        default: false
        }
    }
}

extension AccessRules {
    /// Returns these rules with the rights and the safeguards of the primary.
    fileprivate func mirroring(_ primary: AccessRules, at time: WallTime) -> AccessRules {
        var next = self
        next.roles = primary.roles
        next.grants = primary.grants
        next.tokens = primary.tokens
        next.audited = primary.audited
        let known = [pairing?.partnerTerm, primary.pairing?.term].compactMap(\.self)
        next.pairing?.partnerTerm = known.max() ?? 0
        // A revocation never ends. Each cluster has its own nodes.
        for revocation in primary.revocations where !revocation.holder.isNode {
            let own = next.revocations.first { $0.holder == revocation.holder }
            guard own.map({ $0.issuedThrough < revocation.issuedThrough }) ?? true else { continue }
            next.revocations.removeAll { $0.holder == revocation.holder }
            next.revocations.append(revocation)
        }
        next.safeguards = primary.safeguards
        let unused = safeguards.approvals.filter {
            !$0.isStanding && primary.safeguards.persons.contains($0.person)
        }
        next.safeguards.approvals = Array(
            (primary.safeguards.approvals.filter(\.isStanding) + unused)
                .prefix(Safeguards.approvalsMax))
        for (place, wanted) in primary.safeguards.keyspaces.enumerated() where !wanted.holds.isEmpty
        {
            let own = safeguards[wanted.keyspace]
            next.safeguards.keyspaces[place].heldSince =
                own.holds.isEmpty ? Timestamp(time) : own.heldSince
        }
        return next
    }
}
