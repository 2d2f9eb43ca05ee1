package import TenonCore
package import TenonWire

/// Orders about life cycles, signatures and the two-person rule (Rules H1 to H5).
extension DirectoryState {
    /// Carries out an order on the safeguards in `next`.
    func changeSafeguards(
        _ order: SafeguardOrder, by holder: Holder, at time: WallTime, _ next: inout Safeguards,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        switch order {
        case .setDefaultLifetime(let name, let lifetime):
            next[try keyspace(named: name).id].defaultLifetime = lifetime
        case .hold(let name, let hold):
            try place(hold, on: keyspace(named: name), at: time, &next, &change)
        case .release(let name, let hold):
            let id = try keyspace(named: name).id
            next[id].holds.removeAll { $0 == hold }
            if next[id].holds.isEmpty { next[id].heldSince = .zero }
        case .requireSignatures(let name, let isRequired):
            next[try keyspace(named: name).id].requiresSignatures = isRequired
        case .setPersons(let names): try appoint(Set(names).sorted(), at: time, &next)
        case .approve(let action, let span):
            guard case .client(let person) = holder, next.persons.contains(person) else {
                throw invalid("no two-person rule names \(holder): see `tenon approval list`")
            }
            guard span <= Approval.lifetimeMax else { throw invalid("--for: give at most 7d") }
            try add(Approval(bind(action), by: person, until: time.later(by: span)), &next)
            next.revokedPersons.removeAll { $0 == person }
        case .withdraw(let action): next.approvals.removeAll { action.covers($0.action) }
        case .cover(let kind, let name): try cover(kind, in: name, &next)
        case .breakGlass(let reason):
            guard BreakGlass.isReason(reason) else { throw invalid("give a short --reason") }
            next.endRule()
        }
    }

    private func cover(_ kind: GuardedAction.Kind, in name: String, _ next: inout Safeguards)
        throws(Refusal)
    {
        guard !next.persons.isEmpty else {
            throw invalid("the two-person rule is off: run `tenon approval on` first")
        }
        switch kind {
        case .prune: next.guardsPruning = true
        case .deleteRange: next[try keyspace(named: name).id].guardsRangeDeletions = true
        case .export:
            let hasAgent = next.approvals.contains { $0.isStanding && $0.action.kind == .backup }
            if let backup = directory.backups.first, !hasAgent {
                throw invalid(
                    "the backup \(backup.name) would stop: two persons must first run `tenon "
                        + "approval give backup PRINCIPAL`")
            }
            next[try keyspace(named: name).id].guardsExports = true
        default: throw invalid("the rule can be extended only to delete-range, export and prune")
        }
    }

    private func place(
        _ hold: String, on keyspace: Directory.Keyspace, at time: WallTime,
        _ next: inout Safeguards,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        try requireName(hold, of: "hold")
        guard !keyspace.isDropped else { throw invalid("\(keyspace.name) is being dropped") }
        let others = next[keyspace.id].holds.filter { $0 != hold }
        guard others.count < KeyspaceSafeguards.holdsMax else {
            throw invalid("\(keyspace.name) has \(others.count) holds: release one first")
        }
        if next[keyspace.id].holds.isEmpty { next[keyspace.id].heldSince = Timestamp(time) }
        next[keyspace.id].holds = (others + [hold]).sorted()
        // The hold must fail if a drop commits first.
        change.put(keyspace)
    }

    private func appoint(_ persons: [String], at time: WallTime, _ next: inout Safeguards)
        throws(Refusal)
    {
        guard persons != next.persons else { return }
        guard persons.isEmpty || next.persons.isEmpty else {
            throw invalid("the rule is on with other persons: run `tenon approval off` first")
        }
        guard persons.count != 1 else { throw invalid("name at least two different persons") }
        for person in persons where Rights(of: person, in: rules, at: time).duties.isEmpty {
            throw invalid("\(person) has no duty, and could not approve: see `tenon access grant`")
        }
        next.endRule()
        next.persons = persons
    }

    /// Checks the subject of an action, and returns the action with the number of its keyspace.
    private func bind(_ action: GuardedAction) throws(Refusal) -> GuardedAction {
        for argument in action.arguments { try requireName(argument, of: "subject") }
        guard action.kind != .prune || action.keptTime != nil else {
            throw invalid("give the agent's --keep, such as 30d")
        }
        guard let name = action.keyspace else { return action }
        // A dropped keyspace still has keys to destroy.
        if action.kind == .destroy, let id = action.number {
            try requireKeyspace(id, mayBeNamed: name)
            return action
        }
        guard action.kind != .destroy || directory.keyspace(named: name) != nil else {
            throw invalid(
                "there is no keyspace \(name): for a dropped one, give the --number that `tenon "
                    + "keyspace destroy --dry-run` shows")
        }
        let listed = try keyspace(named: name)
        guard action.kind == .destroy || !listed.isDropped else {
            throw invalid("\(name) is being dropped")
        }
        guard action.number ?? listed.id == listed.id else {
            throw invalid("--number: \(name) has the number \(listed.id)")
        }
        return action.bound(to: listed.id)
    }

    private func add(_ approval: Approval, _ next: inout Safeguards) throws(Refusal) {
        let action = approval.action
        guard !next.approvals.contains(where: { $0.action == action && $0.isStanding }) else {
            return
        }
        next.approvals.removeAll { $0.action == action && $0.person == approval.person }
        guard next.approvals.count < Safeguards.approvalsMax else {
            throw invalid("\(next.approvals.count) approvals are unused: withdraw one first")
        }
        next.approvals.append(approval)
        let places = next.approvals.indices.filter { next.approvals[$0].action == action }
        guard action.kind.isStanding, places.count >= 2 else { return }
        for place in places { next.approvals[place].until = .never }
    }

    /// Deletes the approvals of persons who have lost their certificates or their duties. Standing
    /// approvals stay, so that no backup stops when a person leaves.
    func endApprovals(in next: inout AccessRules, after order: AccessOrder, at time: WallTime) {
        var revoked: Holder?
        if case .revokeCertificates(let revocation) = order { revoked = revocation.holder }
        next.safeguards.approvals.removeAll { [next] in
            guard !$0.isStanding else { return false }
            return revoked == .client($0.person)
                || Rights(of: $0.person, in: next, at: time).duties.isEmpty
        }
    }

    /// Notes which persons may lack a valid certificate, for the warning of a lock-out.
    func notePersons(in next: inout Safeguards, after order: AccessOrder) {
        switch order {
        case .revokeCertificates(let revocation):
            next.revokedPersons = next.persons.filter { [next] in
                revocation.holder == .client($0) || next.revokedPersons.contains($0)
            }
        case .grant(let grant): next.revokedPersons.removeAll { $0 == grant.principal }
        default: break
        }
    }

    // MARK: The two-person rule

    /// Checks the change of an order against the two-person rule. The same transaction deletes the
    /// approval, so that it counts once.
    ///
    /// - Returns: the second person; nil if the order needs none.
    package func useApproval(
        of order: DirectoryOrder, by actor: Credential, at time: WallTime,
        in change: inout DirectoryChange
    ) throws(Refusal) -> String? {
        try requireCertificate(of: actor, for: order)
        guard let action = guardedAction(of: order),
            // Two persons have approved the end of the keyspace on the primary.
            !(action.kind.endsKeyspace && isFollowing(actor)),
            let approval = try rules.safeguards.approval(of: action, for: actor, at: time)
        else { return nil }
        var next = change.rules ?? rules
        next.safeguards.approvals.removeAll { $0.action == action }
        if action.kind.endsKeyspace {
            // The keyspace's other approvals end, too. Those of releases have only its name.
            next.safeguards.approvals.removeAll {
                $0.action.keyspace == action.keyspace
                    && ($0.action.number == nil || $0.action.number == action.number)
            }
        }
        change.put(next, at: time)
        return approval.person
    }

    private func requireCertificate(of actor: Credential, for order: DirectoryOrder) throws(Refusal)
    {
        guard case .access(.safeguard(let order)) = order else { return }
        switch order {
        case .approve, .withdraw, .cover:
            if !rules.safeguards.persons.isEmpty { _ = try rules.safeguards.person(of: actor) }
        case .setPersons([]): break
        case .setPersons, .requireSignatures(_, true):
            guard actor.isInsecure else { return }
            throw invalid("this safeguard needs certificates: start the nodes without --insecure")
        default: break
        }
    }

    /// Returns the action that an order takes; nil if the order is harmless, or only a repetition.
    private func guardedAction(of order: DirectoryOrder) -> GuardedAction? {
        switch order {
        case .dropKeyspace(let name):
            return GuardedAction(.drop, name).bound(to: directory.keyspace(named: name)?.id)
        case .alterKeyspace(let name, .lift):
            return directory.keyspace(named: name)?.lift == nil ? GuardedAction(.lift, name) : nil
        case .beginUndo(let notice): return GuardedAction(.undo, notice.keyspace)
        case .key(.export), .standby(.pair): return GuardedAction(.exportKey)
        case .standby(.unpair), .standby(.step(.prepare, _)): return GuardedAction(.promote)
        case .key(.custody(.setRecipient(let recipient))):
            return recipient.isSameKey(as: directory.custody.recipient)
                || isPlanted(.recoveryKeyUnguarded) ? nil : GuardedAction(.exportKey)
        case .key(.destroy(let name, let id)):
            return directory.encryption?.isDestroyed(id) == true
                ? nil : GuardedAction(.destroy, name).bound(to: id)
        case .access(.trimAudit(let number)):
            return number > rules.auditStart ? GuardedAction(.trim, "\(number)") : nil
        case .access(.safeguard(.setPersons([]))): return GuardedAction(.switchOff)
        case .access(.safeguard(.release(let name, let hold))):
            let holds = directory.keyspace(named: name).map { rules.safeguards[$0.id].holds } ?? []
            return holds.contains(hold) ? GuardedAction(.release, name, hold) : nil
        default: return nil
        }
    }
}
