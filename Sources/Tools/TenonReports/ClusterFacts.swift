package import TenonClient
import TenonCore
package import TenonOperations
package import TenonWire

/// The cluster that a report is about, and the principal that has asked.
package struct ClusterFacts: Encodable, Sendable {
    /// A member of the cluster.
    package struct Node: Encodable, Sendable {
        package let name: String
        let address: String
        /// Nil if the node's locality names none.
        package let city: String?
        let dc: String?
        var host: String?
        let witness: Bool
        /// Nil if the node did not answer.
        let release: String?
    }

    /// The placement policy of a keyspace, as options of `tenon keyspace create`.
    package struct Policy: Encodable, Sendable {
        package let keyspace: String
        package let policy: String
    }

    package let id: String
    /// The name in the client's certificate; nil without TLS, or with a service token.
    let `operator`: String?
    let logicVersion: Int
    /// Whether the nodes use mutual TLS, and so keep a signed audit log.
    package let hasAuditLog: Bool
    package let nodes: [Node]
    package let policies: [Policy]

    /// Asks all nodes.
    ///
    /// - Parameter keyspaces: the keyspaces whose policies the report names.
    package init(asking client: TenonClient, keyspaces: [String]) async throws(TenonError) {
        self.init(
            try await client.describe(), try await StatusReport(asking: client),
            keyspaces: keyspaces, askedBy: client.certifiedName)
    }

    package init(
        _ directory: Directory, _ status: StatusReport, keyspaces: [String], askedBy name: String?
    ) {
        id = "\(directory.cluster)"
        `operator` = name
        logicVersion = Int(directory.logic.inForce.rawValue)
        hasAuditLog = status.nodes.contains { $0.status?.security == NodeStatus.mutualTLS }
        nodes = status.nodes.map { member in
            let locality = try? Locality(parsing: member.node.locality)
            return Node(
                name: member.node.name, address: member.node.address,
                city: locality?.name(at: "city"), dc: locality?.name(at: "dc"),
                host: locality?.name(at: "host"),
                witness: member.node.isWitness, release: member.status?.release)
        }
        policies = directory.keyspaces.filter { !$0.isDropped && keyspaces.contains($0.name) }.map {
            Policy(keyspace: $0.name, policy: "\($0.policyText) --replicas \($0.replicas)")
        }
    }

    /// The principal, for people.
    package var operatorText: String {
        `operator` ?? (hasAuditLog ? "the holder of a service token" : "a client without TLS")
    }

    /// The releases of the answering nodes, and the logic version.
    package var releasesText: String {
        Set(nodes.compactMap(\.release)).sorted().joined(separator: ", ")
            + " (logic version \(logicVersion))"
    }

    /// A row for each node.
    package var table: ReportTable {
        ReportTable(
            ["Node", "City", "Datacenter", "Address", "Stores", "Release"],
            nodes.map {
                [
                    $0.name, $0.city ?? "not named", $0.dc ?? "not named",
                    $0.address + ($0.host.map { " on \($0)" } ?? ""),
                    $0.witness ? "only the log" : "data", $0.release ?? "no answer",
                ]
            })
    }
}
