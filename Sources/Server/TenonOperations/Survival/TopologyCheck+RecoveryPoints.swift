import TenonCore
import TenonPlacement

extension TopologyCheck {
    /// For each keyspace, the places whose loss can take acknowledged writes away. The loss of any
    /// other place has a recovery point (RPO) of 0.
    package var recoveryPoints: [String] {
        keyspaces.map { keyspace in
            let losses = keyspace.groups.flatMap { group in
                FailureLevel.allCases.flatMap(group.survival.losses)
            }
            let gone = Set(losses.filter { $0.verdict == .gone }.map { "\($0.domain)" })
            let lossy = Set(losses.filter(\.mayLoseEntries).map { "\($0.domain)" }).subtracting(
                gone)
            let exceptions = [(lossy, "the newest writes"), (gone, "all writes since the backup")]
                .filter { !$0.0.isEmpty }
                .map { "\($1) with \($0.sorted().joined(separator: " or "))" }
            return "RPO of \(keyspace.name): "
                + (exceptions.isEmpty
                    ? "0 after the loss of any one host, datacenter or city"
                    : "can lose " + exceptions.joined(separator: ", and ") + "; otherwise 0")
        }
    }
}
