package import TenonClient
package import TenonCore
package import TenonPlacement
package import TenonWire

extension Directory {
    /// Returns this directory with the leaders that the nodes themselves report.
    ///
    /// Most nodes know only the leaders of the tablets that they have replicas of. So a directory
    /// from such a node can lack the leader of a tablet that serves clients.
    package func led(as statuses: [NodeStatus?]) -> Directory {
        let leaders = NodeStatus.leaders(in: statuses.compactMap { $0 })
        var directory = self
        for place in tablets.indices {
            if let leader = leaders[tablets[place].id] { directory.tablets[place].leader = leader }
        }
        return directory
    }
}

extension TenonClient {
    /// Returns the directory with the leaders that the nodes themselves report. Asks every node.
    package func describeWithLeaders() async throws(TenonError) -> Directory {
        let directory = try await describe()
        return directory.led(as: try await StatusReport(asking: self).nodes.map(\.status))
    }
}

extension Topology {
    /// Creates the topology of the directory's nodes. If a locality cannot be read, the locality is
    /// unknown, and `problems` gets a message.
    package init(_ directory: Directory, problems: inout [String]) {
        self.init(
            directory.nodes.map { node in
                var locality = Locality.unknown
                do throws(LocalityError) {
                    locality = try Locality(parsing: node.locality)
                } catch {
                    problems.append(
                        "the locality of \(node.name) cannot be read: \(error.problem)")
                }
                return Topology.Node(id: node.id, name: node.name, locality: locality)
            })
    }
}

extension TabletDescriptor {
    /// The nodes of the voters without data (Rule C7).
    package var witnesses: [NodeID] { voters.filter(\.isWitness).map(\.node) }
}
