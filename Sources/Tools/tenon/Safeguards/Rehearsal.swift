import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

extension ConnectionOptions {
    /// Ends a dry run: prints whether holds and the two-person rule allow an action.
    ///
    /// - Throws: ``Exit/negative`` if one of them forbids the action.
    func rehearse(_ action: GuardedAction, _ client: TenonClient) async throws {
        let verdict = try await verdict(on: action, client)
        if let text = verdict.text { print(text) }
        guard verdict.isAllowed else { throw Exit.negative }
    }

    /// Returns whether holds and the two-person rule allow an action, with the reason if one applies.
    func verdict(on action: GuardedAction, _ client: TenonClient) async throws -> (
        isAllowed: Bool, text: String?
    ) {
        var actor = Credential.insecure
        if let own = try foundCertificates?.load(), identity.token == .empty {
            actor = Credential(
                own.holder, serial: "\(own.certificate.serial)", issuedAt: own.certificate.issuedAt)
        }
        do {
            let (all, keyspaces) = try await client.safeguards()
            let action = action.bound(to: keyspaces.first { $0.name == action.keyspace }?.id)
            for keyspace in keyspaces where keyspace.id == action.number {
                try all[keyspace.id].requireNoHold(on: keyspace.name)
            }
            let approval = try all.approval(of: action, for: actor, at: .now)
            return (
                true, approval.map { "\($0.person) has approved it until \($0.until.secondsText)" }
            )
        } catch let refusal as Refusal {
            return (false, "the nodes would refuse, because \(refusal.message)")
        }
    }
}

extension TenonClient {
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

    /// Returns the safeguards of a keyspace.
    func safeguards(of name: String) async throws -> KeyspaceSafeguards {
        let (all, keyspaces) = try await safeguards()
        guard let keyspace = keyspaces.first(where: { $0.name == name }) else {
            throw InputError("there is no keyspace \(name): see `tenon keyspace safeguards`")
        }
        return all[keyspace.id]
    }
}
