package import TenonCore
package import TenonText
package import TenonWire

/// Follows the full purges of a keyspace on all nodes (Rule S13).
///
///     repeat {
///         compaction.note(report, in: directory)
///         for node in compaction.unordered { … send the order …; compaction.ordered(node) }
///     } while !compaction.isOver
package struct KeyspaceCompaction: Sendable, EncodableAsFields {
    /// A node with data of the keyspace.
    private struct Part {
        var node: StatusReport.Node
        /// The replicas in the node's last answer.
        var replicas: [NodeStatus.Tablet] = []
        /// The size of the tables in the node's first answer.
        var bytesBefore: UInt64?
        /// The boot in which the node has accepted the order. A restart ends all full purges.
        var orderedBoot: BootNumber?
        var silences = 0
        var isOver = false

        var bytes: UInt64 { replicas.reduce(0) { $0 &+ $1.bytesOnDisk } }
        var freedBytes: UInt64 { max(bytesBefore ?? 0, bytes) - bytes }
        var needsOrder: Bool { node.status.map { $0.boot != orderedBoot } ?? false }

        /// The figures of the whole replicas. Other replicas do not purge.
        var space: ReplicaSpace {
            ReplicaSpace(sumOf: replicas.filter { $0.health == "whole" }.compactMap(\.space))
        }

        var problems: [String] {
            guard node.status != nil else { return ["the node does not answer: \(node.problem)"] }
            return replicas.filter { $0.health != "whole" }.map {
                "tablet \($0.tablet) is left out: \($0.health)"
            }
        }
    }

    /// The number of reports in a row without a node after which the node counts as down.
    private static let silencesMax = 4

    private let keyspace: Directory.Keyspace
    private var parts: [Part] = []

    package init(of keyspace: Directory.Keyspace) { self.keyspace = keyspace }

    /// Takes a report that was requested after the last orders.
    package mutating func note(_ report: StatusReport, in directory: Directory) {
        let tablets = directory.tablets.filter { $0.keyspace == keyspace.id }
        let ids = Set(tablets.map(\.id))
        let hosts = Set(tablets.flatMap { ($0.voters + $0.learners).withData.map(\.node) })
        parts = report.nodes.filter { hosts.contains($0.node.id) }.map { node in
            var part = parts.first { $0.node.node.id == node.node.id } ?? Part(node: node)
            part.node = node
            guard let status = node.status else {
                part.silences += 1
                part.isOver = part.silences >= Self.silencesMax
                return part
            }
            part.replicas = status.tablets.filter { ids.contains($0.tablet) }
            (part.bytesBefore, part.silences) = (part.bytesBefore ?? part.bytes, 0)
            part.isOver = !part.needsOrder && part.space.purgeBytesLeft == nil
            return part
        }
    }

    /// The nodes to which the caller must send the order.
    package var unordered: [NodeID] { parts.filter(\.needsOrder).map(\.node.node.id) }

    /// Notes that a node has accepted the order.
    package mutating func ordered(_ node: NodeID) {
        guard let place = parts.firstIndex(where: { $0.node.node.id == node }) else { return }
        parts[place].orderedBoot = parts[place].node.status?.boot
    }

    /// Whether each node has finished, or is down.
    package var isOver: Bool { parts.allSatisfy(\.isOver) }

    /// Whether every replica has finished.
    package var isComplete: Bool { isOver && parts.allSatisfy(\.problems.isEmpty) }

    private var space: ReplicaSpace { ReplicaSpace(sumOf: parts.map(\.space)) }
    private var freedBytes: UInt64 { parts.reduce(0) { $0 &+ $1.freedBytes } }

    /// The remaining work, as a line of text.
    package var progress: String {
        let names = parts.filter { !$0.isOver }.map {
            $0.node.node.name + ($0.node.status?.counters.diskShort == 1 ? " (disk full)" : "")
        }
        return "\(ByteSize.rounded(space.purgeBytesLeft ?? 0)) of tables left on "
            + names.joined(separator: ", ")
    }

    /// The result as text: the freed space, the garbage that stays, and all problems.
    package var text: String {
        let rows = parts.filter { $0.bytesBefore != nil }.map {
            [$0.node.node.name] + [$0.bytesBefore ?? 0, $0.bytes].map(ByteSize.rounded)
                + $0.space.cells
        }
        let table = TextTable(
            header: ["node", "before", "after"] + ReplicaSpace.header, rows: rows)
        var lines = [table.description, "freed \(ByteSize.rounded(freedBytes)) of tables"]
        let holders = parts.flatMap(\.replicas).holderLines
        if holders.isEmpty, space.retainedBytes > 0 {
            lines.append("the retention still keeps \(ByteSize.rounded(space.retainedBytes))")
        }
        let problems = parts.flatMap { part in part.problems.map { "\(part.node.node.name): \($0)" }
        }
        return (lines + holders + problems).joined(separator: "\n")
    }

    package var fields: JSONFields {
        let nodes = parts.map { part -> JSONFields in
            [
                "name": part.node.node.name, "bytesBefore": part.bytesBefore,
                "bytesAfter": part.node.status == nil ? nil : part.bytes, "space": part.space.json,
                "problems": part.problems,
            ]
        }
        return [
            "keyspace": keyspace.name, "complete": isComplete, "freedBytes": freedBytes,
            "space": space.json, "nodes": nodes,
        ]
    }
}
