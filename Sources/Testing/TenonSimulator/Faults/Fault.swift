/// The nodes that a fault strikes.
package enum FaultTarget: Hashable, Sendable {
    /// Nodes by number.
    case nodes([Int])
    /// The leader of the first tablet at the start of the fault, or node 1 if there is no leader.
    case leader
}

/// A fault of a cluster, as a value. A fault begins at a moment of virtual time, and ends at a
/// later moment.
///
/// Each case describes the fault, and then its end. If no end is described, nothing needs to heal.
package enum Fault: Hashable, Sendable {
    // Processes.

    /// Kills the process (`kill -9`). At the end, the node starts again.
    case crash(FaultTarget)
    /// Stops the process (SIGTERM): the node hands over its leaderships and ends. At the end, the
    /// node starts again.
    case stop(FaultTarget)
    /// Cuts the power. `Survival` selects the unsynced data that remains. At the end, the node
    /// starts again.
    case powerCut(FaultTarget, Survival)
    /// Ends the node in the middle of a disk operation, after `operations` further operations. With
    /// a `Survival`, the power fails; with nil, only the process dies. At the end, the node starts
    /// again.
    case dieAt(FaultTarget, operations: Int, Survival?)
    /// Pauses the process (SIGSTOP). At the end, the process continues (SIGCONT).
    case pause(FaultTarget)
    /// Pauses the process for `stops` milliseconds and lets it run for `runs` milliseconds, in turn.
    /// Short times act like a quota of processor time, and long times like repeated freezes.
    case throttle(FaultTarget, runs: Int, stops: Int)
    /// Asks the leader to hand over to a node, after half of the time.
    ///
    /// During the whole time, messages from other nodes reach the leader up to `lateMilliseconds`
    /// late. The leader therefore learns late that it was replaced.
    case handOver(FaultTarget, to: Int, lateMilliseconds: Int)
    /// Restarts the nodes with empty data folders. At the end, the nodes get their own folders
    /// back.
    case wipe(FaultTarget)
    /// Restarts a node with an older copy of its data folder. At the end, the node gets its newer
    /// folder back.
    case rollBack(FaultTarget)

    /// Kills a node, while a client writes `mebibytes` MiB to all tablets in values of `valueBytes`
    /// bytes. At the end, the node starts again, possibly before the writes have ended.
    case absence(FaultTarget, mebibytes: Int, valueBytes: Int)

    // Clients and strangers.

    /// Sends invalid messages to a node, see ``Stranger``. `seed` selects the messages.
    case stranger(Int, seed: UInt64)
    /// Requests a long value many times without reading the answers, see ``DeafClient``. At the
    /// end, the client disconnects.
    case deafClient(requests: Int, valueBytes: Int)

    // The network.

    /// Holds back all frames in these directions. With `isBreaking`, the connections also break
    /// after a second. At the end, the remaining frames arrive.
    case cut([FaultWay], isBreaking: Bool)
    /// Cuts a node off from all other nodes and from clients. At the end, the remaining frames
    /// arrive.
    case isolate(FaultTarget)
    /// Refuses a node's connections to `others` nodes, the next ones by number, as a firewall does.
    ///
    /// During the first half of the time, all frames of the node are slow. Then the connections
    /// break on both ends. Clients can still reach all nodes.
    case reject(FaultTarget, others: Int)
    /// Cuts and heals both directions between two nodes in turn, each for `everyMilliseconds`.
    case flap(Int, Int, everyMilliseconds: Int)
    /// Loses, repeats, reorders or delays frames, see ``Disturbance``.
    case disturb(Disturbance)
    /// Breaks the connections from one node to another.
    case reset(from: Int, to: Int)
    /// Breaks all connections of clients to a node.
    case resetClients(Int)

    // Disks.

    /// Makes matching disk calls go wrong, see ``DiskFault``. At the end, the disk works again, and
    /// an ended process starts again.
    case disk(FaultTarget, DiskFault)
    /// Limits the free space of a disk to `slackBytes`. At the end, the limit is removed.
    case diskFull(FaultTarget, slackBytes: Int)
    /// Delays all new work on a disk until the end of the fault.
    case diskStall(FaultTarget)
    /// Flips one bit in a stored file; `seed` selects the bit.
    ///
    /// If the file belongs to the log, the process is down until the end of the fault. The bit
    /// stays flipped, so the node counts as damaged for the rest of the run.
    case rot(Int, RotPlace, seed: UInt64)

    // The cluster.

    /// An operator adds, removes, drains or undrains a node, or moves a replica; `seed` selects the
    /// order.
    case change(seed: UInt64)
    /// An operator moves a replica that `seed` selects. If a machine is not a member yet, it joins
    /// instead.
    case move(seed: UInt64)
    /// Strikes once if a leader ends a joint configuration within six seconds, see ``Ambush``. The
    /// power returns after 200 ms, and the network cut ends after 4 s.
    case ambush
    /// An operator splits a tablet; `seed` selects the tablet and the key.
    case split(seed: UInt64)
    /// An operator changes the policy of the default keyspace; `seed` selects the policy.
    case policy(seed: UInt64)
    /// An operator creates a keyspace; `seed` selects its replicas and its policy.
    case keyspace(seed: UInt64)

    // Clocks.

    /// Moves the wall clock of a node. At the end, the clock moves back.
    case clockJump(Int, milliseconds: Int)
    /// Makes the monotonic clock of a node run too fast, in millionths. At the end, the clock runs
    /// at the right pace again.
    case clockDrift(Int, perMillion: Int)
    /// Moves the wall clocks of several nodes together, by hours or years. At the end, the clocks
    /// move back.
    ///
    /// With `isAccepted`, an operator accepts the new time after half of the time, and the old time
    /// after the end.
    case clockShift(FaultTarget, milliseconds: Int, isAccepted: Bool)
}

/// A direction between two nodes. Number 0 stands for all clients.
package struct FaultWay: Hashable, Sendable {
    package var from: Int
    package var to: Int

    package init(_ from: Int, _ to: Int) {
        self.from = from
        self.to = to
    }

    /// Both directions between each of `nodes` and each of `others`.
    static func between(_ nodes: [Int], and others: [Int]) -> [FaultWay] {
        nodes.flatMap { node in others.flatMap { [FaultWay(node, $0), FaultWay($0, node)] } }
    }
}

/// The kind of file in which a bit flips.
package enum RotPlace: String, Hashable, Sendable, CaseIterable {
    case log
    case table
    case manifest
    /// The header of one of the last log batches. The process is down meanwhile, so the next start
    /// finds the damage.
    case batch
}

/// The kinds of faults that a ``FaultMix`` can draw.
package enum FaultKind: String, Hashable, Sendable, CaseIterable {
    case crash, crashAll, stop, powerCut, powerCutAll, dieWriting, pause, handOver
    case wipe, wipeSeveral, rollBack
    case oneWay, cutPair, isolate, reject, quorumLoss, constrainedElection, chain, flap
    case slow, slowNode, loss, narrow, reset, resetClients
    case failedSync, failedWrite, shortWrite, failedRead, flippedRead, misdirectedWrite
    case diskFull, diskStall, rot, rotHeader
    case clockJump, clockLeap, clockDrift, clockFar, clockFarAll
    case change, move, ambush, split, policy, keyspace, loseSite, cutSite
    case absence, stranger, deafClient
}

extension Fault {
    /// The name under which reports count the fault.
    package var name: String {
        switch self {
        case .crash(let target): target.isSeveral ? "crash of several" : "crash"
        case .stop: "stop"
        case .powerCut(let target, _): target.isSeveral ? "power cut of several" : "power cut"
        case .dieAt(_, _, let survival):
            survival == nil ? "crash in a write" : "power cut in a write"
        case .pause: "pause"
        case .throttle: "throttled process"
        case .handOver: "hand-over"
        case .wipe(let target): target.isSeveral ? "wiped folders" : "wiped folder"
        case .rollBack: "rolled-back folder"
        case .absence: "absence"
        case .stranger: "stranger"
        case .deafClient: "deaf client"
        case .cut: "cut"
        case .isolate: "isolation"
        case .reject: "refused connections"
        case .flap: "flapping link"
        case .disturb: "disturbed network"
        case .reset, .resetClients: "reset"
        case .disk(_, let fault): fault.kind.name
        case .diskFull: "full disk"
        case .diskStall: "stalled disk"
        case .rot(_, let place, _): "rot in a \(place)"
        case .change: "change of members"
        case .move: "move"
        case .ambush: "ambush"
        case .split: "split"
        case .policy: "policy"
        case .keyspace: "new keyspace"
        case .clockJump: "clock jump"
        case .clockDrift: "clock drift"
        case .clockShift(let target, _, let isAccepted):
            isAccepted
                ? "accepted clock shift"
                : target.isSeveral ? "clock shift of all" : "clock shift"
        }
    }
}

extension FaultTarget {
    fileprivate var isSeveral: Bool {
        if case .nodes(let nodes) = self { nodes.count > 1 } else { false }
    }
}

extension DiskFault.Kind {
    var name: String {
        switch self {
        case .failSync: "failed sync"
        case .failOpen: "failed open"
        case .failWrite: "failed write"
        case .shortWrite: "short write"
        case .failRead: "failed read"
        case .flipRead: "flipped read"
        case .misdirect: "misdirected write"
        }
    }
}

extension RotPlace {
    /// A part of the path that identifies the files.
    var pathPart: String {
        switch self {
        case .log, .batch: "/log/"
        case .table: ".table"
        case .manifest: "MANIFEST"
        }
    }
}

extension DiskFault.Kind {
    /// Whether the fault can leave the node with wrong or missing data.
    var isDamage: Bool {
        switch self {
        case .misdirect, .flipRead, .failRead: true
        case .failSync, .failOpen, .failWrite, .shortWrite: false
        }
    }
}
