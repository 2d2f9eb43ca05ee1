import TenonCore
import TenonWire

/// Orders about encryption at rest, as changes of the ``EncryptionPlan``.
extension DirectoryState {
    func changeKeys(
        _ order: KeyOrder, by holder: Holder, at time: WallTime, _ change: inout DirectoryChange
    ) throws(Refusal) {
        if case .custody(let order) = order { return try changeCustody(order, at: time, &change) }
        var plan = try nextPlan(for: order, at: time)
        switch order {
        case .custody: return
        case .enable(let cipher):
            guard directory.encryption?.cipher != cipher else { return }
            (plan.cipher, plan.generation, plan.rotations) = (cipher, plan.revision, [])
        case .rotate(nil): (plan.generation, plan.rotations) = (plan.revision, [])
        case .rotate(let name?):
            let id = try keyspace(named: name).id
            let others = Set(directory.keyspaces.map(\.id)).subtracting([id])
            plan.rotations.removeAll { !others.contains($0.keyspace) }
            plan.rotations.append(.init(id, name: "", generation: plan.revision))
        case .rewrap: plan.masterGeneration = plan.revision
        case .export:
            plan.exports.remember(.init(.directory, name: "\(holder)", generation: plan.revision))
        case .enrolAgent:
            guard !plan.hasAgent(holder) else { return }
            plan.agents.remember(.init(.directory, name: "\(holder)", generation: plan.revision))
        case .destroy(let name, let id):
            guard !plan.isDestroyed(id) else { return }
            try requireKeyspace(id, mayBeNamed: name)
            // A keyspace that was dropped earlier still has keys, which open its backups.
            if directory.keyspace(id) != nil { try dropKeyspace(name, &change) }
            plan.destructions.remember(.init(id, name: name, generation: plan.revision))
        }
        change.put(plan)
    }

    /// Returns the present plan with the revision of a new order.
    func nextPlan(for order: KeyOrder, at time: WallTime) throws(Refusal) -> EncryptionPlan {
        var plan = try plan(before: order)
        plan.revision = max(plan.revision + 1, time.milliseconds)
        return plan
    }

    private func plan(before order: KeyOrder) throws(Refusal) -> EncryptionPlan {
        if let plan = directory.encryption { return plan }
        guard case .enable(let cipher) = order else {
            throw invalid("the cluster is not encrypted, and has no keys: see `tenon key enable`")
        }
        return EncryptionPlan(cipher: cipher)
    }

    /// Refuses a number that no keyspace of users has had, or whose keyspace has another name.
    func requireKeyspace(_ id: KeyspaceID, mayBeNamed name: String) throws(Refusal) {
        let known =
            directory.keyspace(id)?.name
            ?? directory.custody.dropped.last { $0.keyspace == id }?.name
        guard let numbers, id < numbers.keyspace, !id.isSystem, known ?? name == name else {
            throw invalid("\(name) is not keyspace \(id) of users: see `tenon keyspace list`")
        }
    }
}

extension [EncryptionPlan.Deed] {
    fileprivate mutating func remember(_ deed: EncryptionPlan.Deed) {
        self = suffix(EncryptionPlan.deedsMax - 1) + [deed]
    }
}
