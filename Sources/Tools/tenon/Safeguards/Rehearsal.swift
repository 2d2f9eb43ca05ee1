import TenonClient
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

extension ConnectionOptions {
    /// Returns the identity that the nodes see.
    func credential() throws -> Credential {
        var credential = Credential.insecure
        if let own = try foundCertificates?.load() {
            credential = Credential(
                own.holder, serial: "\(own.certificate.serial)", issuedAt: own.certificate.issuedAt)
        }
        if identity.token != .empty { credential.token = identity.token.revealed.sha256 }
        return credential
    }

    /// Throws ``Exit/negative`` if holds or the two-person rule forbid an action.
    func requireApproval(of action: GuardedAction, _ client: TenonClient) async throws {
        let verdict = try await verdict(on: action, client)
        guard verdict.isAllowed else {
            throw Exit.negative.reporting(verdict.text ?? "the nodes would refuse")
        }
    }

    /// Returns whether holds and the two-person rule allow an action, with the reason if one applies.
    func verdict(on action: GuardedAction, _ client: TenonClient) async throws -> (
        isAllowed: Bool, text: String?
    ) {
        let actor = try credential()
        do {
            let (all, keyspaces) = try await client.safeguards()
            let action = action.bound(to: keyspaces.first { $0.name == action.keyspace }?.id)
            for keyspace in keyspaces where keyspace.id == action.number {
                try all[keyspace.id].requireNoHold(on: keyspace.name)
            }
            let now = try await client.wallTime()
            let approval = try all.approval(of: action, for: actor, at: now)
            return (
                true, approval.map { "\($0.person) has approved it until \($0.until.secondsText)" }
            )
        } catch let refusal as Refusal {
            return (false, "the nodes would refuse, because \(refusal.message)")
        }
    }
}

extension ChangeOptions {
    /// Ends the dry run of an action that holds and the two-person rule can forbid.
    ///
    /// - Throws: ``Exit/negative`` if one of them forbids the action.
    func stop(
        before effect: String, by order: DirectoryOrder, as action: GuardedAction,
        _ connection: ConnectionOptions, _ client: TenonClient
    ) async throws -> Never {
        let verdict = try await connection.verdict(on: action, client)
        let notes = [verdict.text].compactMap(\.self)
        guard verdict.isAllowed else {
            try show(effect, notes: notes)
            throw Exit.negative
        }
        try await client.rehearseIfKnown(order)
        try stop(before: effect, notes: notes)
    }
}

extension TenonClient {
    /// Lets the nodes check an order too, unless an unfinished upgrade leaves only the command's
    /// own checks.
    func rehearseIfKnown(_ order: DirectoryOrder) async throws {
        if try await describe().logic.inForce >= .safeDefaults { try await rehearse(order) }
    }

    /// Returns the safeguards, and the users' keyspaces whose names this client may know.
    func safeguards() async throws -> (all: Safeguards, keyspaces: [Directory.Keyspace]) {
        let directory = try await describeAtLeader()
        var keyspaces = directory.keyspaces
        // Only clients with a duty see the audit log. They may ask for the names of all keyspaces.
        if directory.isClipped, directory.keyspace(.audit) != nil {
            keyspaces = try await accessReport().keyspaces
        }
        return (directory.safeguards, keyspaces.filter { !$0.id.isSystem })
    }

    /// Refuses a safeguard that would stop a gateway, also one that does not run now.
    func requireNoGateway(in name: String, _ remedy: String) async throws {
        guard try await describeAtLeader().keyspace(named: name)?.suitsGateway == true else {
            return
        }
        do throws(TenonError) {
            guard try await keyspace(name).read(GatewayMark.ownerKey).value != nil else { return }
        } catch {
            guard error.kind == .denied else { throw error }
            // Older nodes show the row only to readers of the keyspace.
            return Console.note("warning: this client cannot check whether a gateway uses \(name)")
        }
        throw InputError("\(name) belongs to a gateway for etcd, which this would stop: \(remedy)")
    }

    /// Returns the safeguards of a keyspace.
    func safeguards(of name: String) async throws -> KeyspaceSafeguards {
        let (all, keyspaces) = try await safeguards()
        guard let keyspace = keyspaces.first(where: { $0.name == name }) else {
            throw InputError("there is no keyspace \(name): see `tenon keyspace safeguards`")
        }
        return all[keyspace.id]
    }
}

extension AccessReport {
    /// Warns if an order leaves too few persons, or if a hold is weaker than it should be.
    func warnOfSafeguards(after order: AccessOrder, _ client: TenonClient) async {
        switch order {
        case .revoke, .revokeCertificates, .grant, .safeguard(.setPersons):
            var all = rules
            all.safeguards = (try? await client.describeAtLeader())?.safeguards ?? Safeguards()
            if let warning = all.lockoutWarning(at: time) {
                Console.note("warning: \(warning)")
            } else if case .safeguard = order, all.safeguards.persons.count == 2 {
                Console.note("warning: if one of two persons leaves, only the CA can end the rule")
            }
        case .safeguard(.hold):
            let absent = (nodesBehind + nodesSilent).joined(separator: ", ")
            if !absent.isEmpty {
                Console.note(
                    "warning: a recovery from \(absent) alone would lose the hold: see `tenon serve "
                        + "--assume-hold`")
            }
        default: break
        }
    }
}
