package import TenonCore
import TenonPlacement
package import TenonText
import TenonWire

/// The keyspaces of the console: their places, and the effect of further losses.
extension ClusterSurvey {
    /// Returns a keyspace with the sums of its tablets.
    func json(_ keyspace: TopologyCheck.Keyspace, _ rows: [TabletRow]) -> JSON {
        let policy = directory.keyspace(keyspace.id)?.policy
        return [
            "name": .string(keyspace.name), "system": .bool(keyspace.id.isSystem),
            "goal": .string(keyspace.goal.name), "voters": .integer(keyspace.voters),
            "ack": .string((policy?.acknowledgement ?? .majority).name),
            "homes": .strings(Set(policy?.homes.map(\.city) ?? []).sorted()),
            "quota": (directory.keyspace(keyspace.id)?.quota ?? KeyspaceQuota()).json,
            "holds": .strings(directory.safeguards[keyspace.id].holds),
            "tablets": .integer(rows.count),
            "leaderless": .integer(rows.count { $0.tablet.leader == NodeID(0) }),
            "bytes": .integer(rows.reduce(0) { $0 + $1.bytes }),
            "space": ReplicaSpace(sumOf: rows.compactMap(\.space)).json,
            "requestsPerSecond": .integer(rows.reduce(0) { $0 + $1.requestsPerSecond }),
            "spare": spareFailures(of: keyspace, after: []),
            // The first risk is the smallest loss, which implies the others.
            "risks": .strings(keyspace.risks.prefix(1)),
            "commit": slowestCommit(of: keyspace, rows),
            "places": .array(directory.nodes.compactMap { places(on: $0, rows) }),
        ]
    }

    private func spareFailures(of keyspace: TopologyCheck.Keyspace, after lost: Set<NodeID>) -> JSON
    {
        .object(
            FailureLevel.allCases.map { level in
                let count = check.spareFailures(of: keyspace, at: level, after: lost)
                return .init(level.name, count.map(JSON.integer) ?? .null)
            })
    }

    /// Returns the numbers of replicas on a node by their role; nil if the node has none.
    private func places(on node: Directory.Node, _ rows: [TabletRow]) -> JSON? {
        let voters = rows.count { $0.tablet.voters.contains { $0.node == node.id } }
        let learners = rows.count { $0.tablet.learners.contains { $0.node == node.id } }
        guard voters + learners > 0 else { return nil }
        return [
            "node": .string(node.name), "voters": .integer(voters), "learners": .integer(learners),
            "leads": .integer(rows.count { $0.tablet.leader == node.id }),
        ]
    }

    /// Returns the longest round trip for which a commit waits, as `tenon explain` computes it.
    private func slowestCommit(of keyspace: TopologyCheck.Keyspace, _ rows: [TabletRow]) -> JSON {
        guard let record = directory.keyspace(keyspace.id) else { return .null }
        var (sample, seen) = (directory, Set<[NodeID]>())
        sample.tablets = rows.map(\.tablet).filter {
            seen.insert([$0.leader] + $0.voters.map(\.node)).inserted
        }
        let explanation = Explanation(
            record, in: sample, down: check.down, missing: missing, roundTrips: status.roundTrips)
        let paths = explanation.parts.compactMap { part in part.commit.map { (part.leader, $0) } }
        guard
            let (leader, path) = paths.max(by: {
                $0.1.roundTripMicroseconds < $1.1.roundTripMicroseconds
            })
        else { return .null }
        return [
            "leader": leader.map { .string($0.name) } ?? .null, "node": .string(path.node.name),
            "roundTripMicros": .integer(path.roundTripMicroseconds),
        ]
    }

    /// Returns the state of each keyspace if the named nodes fail, besides the nodes that are
    /// already silent.
    ///
    /// - Throws: ``InputError`` if a name is unknown.
    package func whatIf(losing names: [String]) throws(InputError) -> JSON {
        var lost = Set<NodeID>()
        for name in names {
            guard let node = directory.node(named: name) else {
                throw InputError("there is no node \(name): see `tenon node list`")
            }
            lost.insert(node.id)
        }
        let keyspaces = check.keyspaces.filter { !$0.id.isSystem }.prefix(Overview.keyspacesMax)
        return [
            "lost": .array(lost.union(check.down).sorted().map(name)),
            "keyspaces": .array(
                (keyspaces + check.keyspaces.filter(\.id.isSystem)).map { json($0, losing: lost) }),
        ]
    }

    private func json(_ keyspace: TopologyCheck.Keyspace, losing lost: Set<NodeID>) -> JSON {
        let groups = keyspace.groups
        let verdict = groups.map { $0.verdict(losing: lost) }.max() ?? .byItself
        let stopped = groups.filter { $0.verdict(losing: lost) != .byItself }
        let mayLose = groups.contains {
            $0.survival.mayLoseEntries(leaving: $0.voters(without: lost))
        }
        return [
            "name": .string(keyspace.name), "survives": .string(verdict.name),
            "tabletsStopped": .integer(stopped.reduce(0) { $0 + $1.count }),
            "mayLoseWrites": .bool(mayLose), "spare": spareFailures(of: keyspace, after: lost),
        ]
    }
}

extension StatusReport {
    /// Returns the round trips from a node to the other nodes, in microseconds.
    package func roundTrips(from node: NodeID) -> [NodeID: UInt64] {
        let peers = nodes.first { $0.node.id == node }?.status?.peers ?? []
        return Dictionary(
            peers.map { ($0.node, $0.roundTripMicroseconds) }, uniquingKeysWith: { $1 })
    }
}
