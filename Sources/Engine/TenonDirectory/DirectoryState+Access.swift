import TenonCore
import TenonWire

/// Orders about access, as changes of the record with the ``AccessRules``.
///
/// Every order writes the record, even if the rules stay the same. The commit then proves that this
/// node still leads the directory, and has seen the newest rules.
extension DirectoryState {
    /// The time for which an invited node can join.
    private static let invitationLifetime = TimeSpan.days(1)
    /// The part of ``AccessRules/bytesMax`` that only revocations may fill.
    private static let revocationReserveBytes = 32 << 10
    /// The largest distance by which a revocation may reach into the future, because clocks differ.
    private static let revocationLeadMax = TimeSpan.seconds(3_600)

    /// Adds the rules after `order` to the change.
    func changeAccess(
        _ order: AccessOrder, by holder: Holder, at time: WallTime, _ numbers: DirectoryNumbers,
        isAlive: (NodeID) -> Bool, _ change: inout DirectoryChange
    ) throws(Refusal) {
        var next = rules
        next.tokens.removeAll { $0.until <= time }
        endInvitations(in: &next) { $0.until <= time }
        next.audited.removeAll { directory.keyspace($0.keyspace) == nil }
        next.safeguards.keyspaces.removeAll { directory.keyspace($0.keyspace) == nil }
        next.safeguards.approvals.removeAll { $0.until <= time }
        let before = next
        switch order {
        case .defineRole(let role, let isReplacing):
            try define(role, isReplacing: isReplacing, &next)
        case .dropRole(let name):
            try requireChangeable(role: name)
            next.roles.removeAll { $0.name == name }
            next.grants.removeAll { $0.role == name }
        case .grant(let grant): try add(grant, at: time, &next)
        case .revoke(let principal, let role):
            next.grants.removeAll { $0.principal == principal && $0.role == role ?? $0.role }
        case .addToken(let token):
            try requireName(token.principal, of: "principal")
            next.tokens = next.tokens.filter { $0.digest != token.digest } + [token]
        case .revokeTokens(let principal): next.tokens.removeAll { $0.principal == principal }
        case .revokeCertificates(let revocation): try add(revocation, at: time, &next)
        case .invite(let name):
            guard directory.node(named: name) == nil else {
                throw invalid(
                    "the name \"\(name)\" is taken: choose another, or add --replace if its disk "
                        + "is lost")
            }
            try invite(name, at: time, numbers, &next, &change)
        case .inviteSuccessor(let name):
            if let old = directory.node(named: name) { try requireReplaceable(old, isAlive) }
            try invite(name, at: time, numbers, &next, &change)
        case .consentToSuccessor(let name): try consent(name, at: time, isAlive, &next)
        case .setAudit(let name, let mode):
            let id = try keyspace(named: name).id
            next.audited.removeAll { $0.keyspace == id }
            if mode != .off { next.audited.append(AuditSetting(keyspace: id, mode: mode)) }
        case .trimAudit(let number): next.auditStart = max(1, number)
        case .safeguard(let order):
            try changeSafeguards(order, by: holder, at: time, &next.safeguards, &change)
        }
        endApprovals(in: &next, after: order, at: time)
        notePersons(in: &next.safeguards, after: order)
        try check(next, after: order)
        change.put(next, at: time, isRestricting: next.restricts(before))
    }

    private func check(_ next: AccessRules, after order: AccessOrder) throws(Refusal) {
        guard
            next.grants.contains(where: { $0.role == Duty.security.rawValue && $0.until == .never })
        else {
            throw invalid(
                "no principal would keep the role security without an end date: grant the role to "
                    + "another principal first")
        }
        var bound = AccessRules.bytesMax - DirectoryState.revocationReserveBytes
        if case .revokeCertificates = order { bound = AccessRules.bytesMax }
        guard next.encoded().count <= max(bound, rules.encoded().count) else {
            throw invalid(
                "the access rules would exceed \(bound) bytes: drop unused roles, grants or tokens")
        }
    }

    /// Checks the name of a principal, a role or a hold.
    func requireName(_ name: String, of kind: String) throws(Refusal) {
        guard Limits.isName(name) else {
            throw invalid(
                "a \(kind)'s name has 1 to \(Limits.nameBytesMax) letters, digits, - and _")
        }
    }

    private func requireChangeable(role name: String) throws(Refusal) {
        try requireName(name, of: "role")
        guard !AccessRole.builtIn.contains(where: { $0.name == name }) else {
            throw invalid("the role \(name) is built in, and cannot be changed")
        }
    }

    private func noRole(_ name: String) -> Refusal {
        invalid("there is no role \(name): see `tenon access list`")
    }

    private func define(_ role: AccessRole, isReplacing: Bool, _ next: inout AccessRules)
        throws(Refusal)
    {
        try requireChangeable(role: role.name)
        var role = role
        for place in role.rules.indices {
            let name = role.rules[place].keyspaceName
            role.rules[place].keyspace =
                name == AccessRule.everyKeyspace ? nil : try keyspace(named: name).id
        }
        let existing = next.role(named: role.name)
        if isReplacing, existing == nil { throw noRole(role.name) }
        guard isReplacing || existing ?? role == role else {
            throw invalid("there is a role \(role.name) already: see `tenon access role alter`")
        }
        next.roles = next.roles.filter { $0.name != role.name } + [role]
    }

    private func add(_ grant: Grant, at time: WallTime, _ next: inout AccessRules) throws(Refusal) {
        try requireName(grant.principal, of: "principal")
        guard next.role(named: grant.role) != nil else { throw noRole(grant.role) }
        guard time < grant.until else {
            throw invalid("the end date has passed: give a later --until")
        }
        next.grants.removeAll { $0.principal == grant.principal && $0.role == grant.role }
        next.grants.append(grant)
    }

    private func add(_ revocation: Revocation, at time: WallTime, _ next: inout AccessRules)
        throws(Refusal)
    {
        // A revocation cannot be undone, so a wrong clock must not lock a name out for a year.
        guard revocation.issuedThrough <= time.later(by: DirectoryState.revocationLeadMax) else {
            throw invalid(
                "this machine's clock is over an hour ahead of the cluster: set the clock")
        }
        var merged = revocation
        if let place = next.revocations.firstIndex(where: { $0.holder == revocation.holder }) {
            merged.issuedThrough = max(
                merged.issuedThrough, next.revocations.remove(at: place).issuedThrough)
        }
        next.revocations.append(merged)
    }

    // MARK: Invitations

    private func invite(
        _ name: String, at time: WallTime, _ numbers: DirectoryNumbers, _ next: inout AccessRules,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        guard !name.isEmpty else { throw invalid("a node needs a name") }
        endInvitations(in: &next) { $0.name == name }
        next.invitations.append(
            Invitation(
                node: numbers.node, name: name,
                until: time.later(by: DirectoryState.invitationLifetime)))
        var unused = numbers
        unused.node = numbers.node.next
        change.put(unused)
    }

    /// Notes an operator's consent. It names the member's number, so it never covers the successor.
    private func consent(
        _ name: String, at time: WallTime, _ isAlive: (NodeID) -> Bool, _ next: inout AccessRules
    ) throws(Refusal) {
        guard let old = directory.node(named: name) else {
            throw invalid("there is no node \(name): see `tenon node list`")
        }
        guard old.state != .leaving else {
            throw invalid("\(name) is leaving: wait until its name is free, and invite a new node")
        }
        try requireReplaceable(old, isAlive)
        next.invitations.removeAll { $0.isConsent(for: old.id) }
        next.invitations.append(
            Invitation(consentFor: old.id, until: time.later(by: DirectoryState.invitationLifetime))
        )
    }

    /// Deletes invitations. The certificate in a join token lasts for years, so this function
    /// revokes the certificate if the node has not joined.
    func endInvitations(in next: inout AccessRules, where hasEnded: (Invitation) -> Bool) {
        for ended in next.invitations where hasEnded(ended) && directory.node(ended.node) == nil {
            next.revocations.removeAll { $0.holder == .node(ended.node) }
            next.revocations.append(Revocation(.node(ended.node), issuedThrough: ended.until))
        }
        next.invitations.removeAll(where: hasEnded)
    }

    /// Checks that the holder of the certificate of `node` may join under `name`.
    func requireInvitation(of node: NodeID, named name: String, at time: WallTime) throws(Refusal) {
        guard directory.node(node) == nil,
            let invitation = rules.invitations.first(where: { $0.node == node && time < $0.until })
        else {
            throw invalid("the join token is used or expired: get another with `tenon node invite`")
        }
        guard invitation.name == name else {
            throw invalid("the join token is for \(invitation.name): give this --name")
        }
    }
}

extension AccessRules {
    /// Whether these rules may deny, record or change a request that `earlier` lets pass (Rule P1).
    func restricts(_ earlier: AccessRules) -> Bool {
        !(Set(roles).isSuperset(of: earlier.roles) && Set(grants).isSuperset(of: earlier.grants)
            && Set(tokens).isSuperset(of: earlier.tokens)
            && Set(revocations).isSubset(of: earlier.revocations)
            && Set(audited).isSubset(of: earlier.audited)
            && Set(safeguards.keyspaces) == Set(earlier.safeguards.keyspaces)
            && earlier.safeguards.approvals.allSatisfy {
                safeguards.approvals.contains($0) || !earlier.safeguards.opensData($0)
            })
    }
}

extension Safeguards {
    /// Whether an approval lets requests for data pass (Rule H4).
    fileprivate func opensData(_ approval: Approval) -> Bool {
        approval.action.kind.concernsData
            || approval.action.kind == .backup && keyspaces.contains(where: \.guardsExports)
    }
}
