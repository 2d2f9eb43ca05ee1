import TenonWire

/// The orders that give restored keyspaces their safeguards. Each order can be repeated.
struct SafeguardPlan {
    /// The legal holds. They precede the load, so that no overdue value expires (Rule H1).
    private(set) var beforeLoad: [AccessOrder] = []
    /// The other safeguards, which must not change or sign the restored values.
    private(set) var afterLoad: [AccessOrder] = []

    /// - Parameter keyspaces: the keyspaces of the backup, each with its name in the cluster.
    init(_ wanted: Safeguards, of keyspaces: [(settings: ClusterSettings.Keyspace, name: String)]) {
        for (settings, name) in keyspaces {
            let own = wanted[settings.record.id]
            beforeLoad += own.holds.map { .safeguard(.hold(keyspace: name, name: $0)) }
            if let lifetime = own.defaultLifetime {
                // An interrupted restore may have set the lifetime already.
                beforeLoad.append(.safeguard(.setDefaultLifetime(keyspace: name, nil)))
                afterLoad.append(.safeguard(.setDefaultLifetime(keyspace: name, lifetime)))
            }
            if own.requiresSignatures {
                afterLoad.append(.safeguard(.requireSignatures(keyspace: name, true)))
            }
        }
    }
}
