import TenonCore
import TenonDirectory
import TenonWire

/// A copy of a cluster's directory in memory. It judges orders with the directory's own code, so a
/// restore meets each refusal before its first write.
struct ClusterModel {
    /// The time of the cluster.
    let time: WallTime
    /// The identity of the client; nil if its rights are unknown.
    private let credential: Credential?
    private var records: [Bytes: StoredValue] = [:]
    private var state = DirectoryState()

    init(_ directory: Directory, rules: AccessRules, at time: WallTime, sender: Credential?) throws
    {
        (self.time, credential) = (time, sender)
        var change = DirectoryChange(state)
        let keyspaces = directory.keyspaces.map(\.id).filter { !$0.isSystem }
        change.put(
            DirectoryNumbers(
                node: directory.nodes.map(\.id).reduce(NodeID(0), max).next,
                keyspace: keyspaces.reduce(rules.lastKeyspace, max).next,
                tablet: directory.tablets.map(\.id).reduce(.directory, max).next))
        for node in directory.nodes { change.put(node) }
        for keyspace in directory.keyspaces { change.put(keyspace) }
        for tablet in directory.tablets { change.put(tablet) }
        records[DirectoryKey.access.bytes] = StoredValue(bytes: rules.encoded(), version: .zero)
        records[DirectoryKey.logic.bytes] = StoredValue(
            bytes: directory.logic.encoded(), version: .zero)
        try commit(change)
    }

    var directory: Directory { state.directory }
    var rules: AccessRules { state.rules }
    /// The principal of the client; nil if its rights are unknown.
    var sender: Principal? { credential.map { Principal($0, by: rules, at: time) } }

    /// Carries out an order of the client, or throws the reason for which the cluster refuses it.
    ///
    /// - Parameter remedy: the end of the error's text, if the order itself is invalid.
    mutating func apply(_ order: DirectoryOrder, remedy: String = "") throws {
        let duty: Duty = if case .access = order { .security } else { .operator }
        try require("the role \(duty.rawValue)") { $0.duties.contains(duty) }
        do {
            try commit(state.change(for: order, at: time))
        } catch let refusal as Refusal {
            throw BackupError(.refused, refusal.message + remedy)
        }
    }

    /// Throws unless the client may write a keyspace, and read it back.
    func requireDataRights(in name: String) throws {
        guard let id = directory.keyspace(named: name)?.id else { return }
        for verb in [Verb.write, .scan] {
            try require("the verb \(verb.name) for all keys of \(name)") {
                $0.allows(verb, from: Bytes(), to: nil, in: id)
            }
        }
    }

    private func require(_ right: String, _ isGiven: (Rights) -> Bool) throws {
        guard let sender else { return }
        guard sender.problem == nil else {
            throw BackupError(
                .refused,
                "the backup revokes this certificate of \(sender.name): restore with a new one from "
                    + "`tenon cert client \(sender.name)`")
        }
        guard isGiven(sender.rights) else {
            throw BackupError(.refused, "\(sender.name) lacks \(right): see `tenon access grant`")
        }
    }

    private mutating func commit(_ change: DirectoryChange) throws {
        for operation in change.operations {
            if case .put(let key, let value, _) = operation {
                records[key] = StoredValue(bytes: value, version: .zero)
            } else if let key = operation.key {
                records[key] = nil
            }
        }
        state = try DirectoryState(records.sorted { $0.key < $1.key }, at: .zero)
    }
}

extension ClusterSettings {
    /// Throws unless a new cluster accepts the access rules at `time`.
    func requireRestorableRules(at time: WallTime) throws {
        guard let rules else { return }
        let records = keyspaces.map(\.record)
        var cluster = try ClusterModel(
            Directory(nodes: [], keyspaces: records, tablets: []), rules: .founding, at: time,
            sender: .insecure)
        let plan = AccessPlan(rules, of: records, in: cluster)
        for order in plan.revocations + plan.rights { try cluster.apply(.access(order)) }
    }
}
