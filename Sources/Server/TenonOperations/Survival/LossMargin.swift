import TenonPlacement
package import TenonCore

/// The further losses that a keyspace survives now, for reports.
package struct LossMargin: Sendable {
    package let keyspace: String
    /// The largest loss that the keyspace must survive.
    package let goal: FailureLevel
    /// The numbers of hosts, datacenters and cities that may fail. A number is -1 if the keyspace
    /// does not serve, and nil if the place of a voter is unknown.
    package let spare: [Int?]
}

extension TopologyCheck {
    /// The smallest place that the margins count: `node`, or `host` if nodes share hosts.
    package var smallestPlace: String { topology.name(of: .node) }

    /// The margins of all keyspaces, including the directory and the audit log.
    package var margins: [LossMargin] {
        keyspaces.map { keyspace in
            LossMargin(
                keyspace: keyspace.name, goal: keyspace.goal,
                spare: FailureLevel.allCases.map { spareFailures(of: keyspace, at: $0) })
        }
    }
}
