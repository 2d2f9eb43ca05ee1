import TenonClient
import TenonCore
import TenonText
import TenonWire

/// The state of the whole cluster at one moment, as one node sees it.
package final class ClusterSurvey: Sendable {
    /// The last report of a node.
    struct Sighting: Sendable {
        var report: NodeReport
        var time: WallTime
    }

    /// The node that has asked.
    let own: NodeStatus
    let time: WallTime
    /// The directory, with the leaders that the answering nodes report; 0 if none does.
    let directory: Directory
    let status: StatusReport
    let check: TopologyCheck
    let missing: MissingReplicas
    /// The last report of each node, which is old if the node does not answer.
    let sightings: [NodeID: Sighting]
    /// The parts that are computed at the first request. All principals get the same parts.
    let cache = Locked<(statusText: [UInt8]?, overview: Overview?)>((nil, nil))

    init(
        own: NodeStatus, directory: Directory, nodes: [StatusReport.Node],
        sightings: [NodeID: Sighting], at time: WallTime
    ) {
        let statuses = nodes.compactMap(\.status)
        let leaders = NodeStatus.leaders(in: statuses)
        var led = directory
        led.tablets = directory.tablets.filter { !$0.voters.isEmpty }
        for place in led.tablets.indices {
            led.tablets[place].leader = leaders[led.tablets[place].id] ?? NodeID(0)
        }
        (self.own, self.time, self.directory, self.sightings) = (own, time, led, sightings)
        status = StatusReport(nodes, in: led)
        missing = MissingReplicas(led, statuses)
        check = TopologyCheck(
            led, down: Set(nodes.filter { $0.status == nil }.map(\.node.id)), missing: missing)
    }

    /// The output of `tenon status --json`. With many tablets, the text has megabytes.
    package var statusText: [UInt8] {
        cache.withLock { cache in
            let text = cache.statusText ?? status.json.bytes
            cache.statusText = text
            return text
        }
    }

    /// The nodes that further questions need not wait for in vain.
    var answeringNodes: [Directory.Node] { status.nodes.filter { $0.status != nil }.map(\.node) }

    func name(of node: NodeID) -> JSON { directory.node(node).map { .string($0.name) } ?? .null }
}
