/// The kinds of faults that a drill injects.
package enum Injection: String, Codable, CaseIterable, Sendable {
    /// SIGKILL. The kernel resets the connections, so peers and clients notice the loss at once.
    case kill
    /// SIGSTOP, and SIGKILL at the end of the fault. Peers and clients receive no reset, as after
    /// the loss of a host. But the kernel still acknowledges incoming packets.
    case silence
    /// SIGSTOP, and SIGCONT at the end of the fault, like a stalled virtual machine.
    case pause
    /// Leadership is transferred, as before planned maintenance. No process fails.
    case drain

    // Faults that a node injects into itself, on a ``FaultOrder``

    /// No file can grow until the log is full, and for the duration of the fault after that. If all
    /// nodes are the target, they are then killed. This reveals acknowledged writes that are not on
    /// disk.
    case fill
    /// Each sync takes 100 ms longer.
    case stall100 = "stall-100ms"
    /// Each sync takes 2 s longer.
    case stall2s = "stall-2s"
    /// No write and no sync returns.
    case hang
    /// The node and the other nodes cannot exchange messages. Clients still reach the node.
    case cut
    /// The node is cut off for 2 s and connected for 2 s, in turns.
    case flap
    /// The node receives no messages from other nodes, but they receive its messages.
    case deaf
    /// The node receives messages from other nodes, but they do not receive its messages.
    case mute
    /// The link between the leader and one follower is cut. Both still reach all other nodes.
    case single
    /// Each node reaches only its neighbours in a line. The leader is at one end of the line.
    case chain
    /// A follower, the *hub*, reaches all nodes. All other nodes reach only the hub (*quorum
    /// loss*).
    case hub
    /// Like ``hub``, but the hub has an old log and does not reach the leader (*constrained
    /// election*).
    case constrained
    /// Each message between the leader and one follower takes 200 ms longer.
    case delay
    /// Like ``delay``, with up to 500 ms of jitter and a loss of 5 % of the frames.
    case lossy
    /// The link between the leader and one follower carries at most 1 Mbit/s.
    case capped
    /// The wall clock is an hour ahead.
    case clockAhead = "clock+1h"
    /// The wall clock is an hour behind.
    case clockBehind = "clock-1h"
    /// The wall clock is ten years ahead.
    case clockDecade = "clock+10y"
    /// The wall clock gains 500 microseconds per second.
    case clockDrift = "clock-drift"

    // Damage to the files of a stopped node

    /// A flipped bit in a batch in the middle of the log.
    case flipLog = "flip-log"
    /// A flipped bit in the middle of the largest table that the node uses.
    case flipTable = "flip-table"

    // Changes of members

    /// All nodes are replaced. Two new nodes join first, and replace two old nodes. Then another
    /// new node replaces the third.
    case renew
    /// A node is destroyed with its files. The cluster must refuse an empty node with the same
    /// name. Then a new node replaces the lost node.
    case destroy
    /// The node is drained, stopped, started and undrained, as for planned maintenance.
    case drainStop = "drain-stop"
    /// The node is drained, and the drain is cancelled at once.
    case drainCancel = "drain-cancel"
    /// All nodes are killed, and start with their files at other addresses.
    case move

    // Nodes with a false identity

    /// A copy of a node's data folder is started while the node runs.
    case clone
    /// A node restarts with an older copy of its data folder.
    case rolledBack = "rolled-back"
    /// A node of another cluster uses the name of a node of this cluster.
    case stranger
    /// A node restarts with a `--cluster` list that contains only this node.
    case doctored
    /// A thief starts a node with a stolen certificate, after the real node has renewed it.
    case stolen

    // Certificates

    /// The CA and the certificates of all nodes and clients are replaced.
    case rotate
    /// The certificate of a running node is revoked. Later the node gets new files.
    case revoke

    // Encryption at rest

    /// All data keys and the master key are replaced while a node is down.
    case rekey

    // Clients

    /// Clients die after the first prepare of a transaction over two tablets.
    case abandon

    // Services around the nodes

    /// The leader dies, and a follower restarts. Meanwhile, the names of both do not resolve.
    case slowNames = "slow-names"
    /// The standard error of every node is a full pipe, which nobody reads.
    case stalledLog = "stalled-log"

    // Skew

    /// All clients use a small range of keys in one tablet.
    case hotRange = "hot-range"
    /// Two nodes lose their data for good, one after the other.
    case destroyInTurn = "destroy-in-turn"
    /// Clients send ten times as many requests as the cluster can serve.
    case burst

    // Combinations

    /// Kills, a pause, new keys and the replacement of a node meet splits and merges.
    case everything

    // Releases

    /// The nodes get a new program, the old program, and the new program again, one after another.
    /// Then the cluster version rises.
    case upgrade

    // Permanent losses

    /// A client deletes all keys by mistake, and then all nodes are destroyed.
    case badDelete = "bad-delete"

    /// A client deletes and overwrites keys by mistake, while others keep writing.
    case badWrites = "bad-writes"

    /// A primary and its standby exchange their roles.
    case switchOver = "switch-over"

    /// A process is killed during such an exchange.
    case killSwitchOver = "kill-switch-over"

    /// The primary is lost, and returns after the forced promotion of its standby.
    case losePrimary = "lose-primary"

    /// A majority of the nodes is destroyed with all files. An operator recovers the survivors.
    case loseMajority = "lose-majority"

    /// Whether even a correct cluster must refuse all writes, although its tablets answer reads.
    func forbidsWrites(on target: FaultTarget) -> Bool { self == .fill && target == .all }

    /// Whether a node injects the fault into itself, on a ``FaultOrder``.
    var isByOrder: Bool {
        switch self {
        case .hotRange, .burst, .rekey, .destroyInTurn: false
        case .kill, .silence, .pause, .drain, .flipLog, .flipTable, .renew, .destroy, .drainStop,
            .drainCancel, .clone, .rolledBack, .stranger, .doctored, .stolen, .rotate, .revoke,
            .abandon, .slowNames, .stalledLog, .move, .upgrade, .badDelete, .badWrites,
            .switchOver, .killSwitchOver, .losePrimary, .loseMajority:
            false
        default: true
        }
    }

    /// Whether the fault affects all nodes for every target. Such a fault needs no rounds against
    /// other targets.
    var meetsAll: Bool { self == .renew || self == .rotate || self == .move }

    /// Whether the fault can strike the same cluster again. A finished upgrade cannot be undone.
    var isRepeatable: Bool { self != .upgrade }

    /// The default duration of the fault.
    var seconds: Int {
        switch self {
        case .pause, .cut, .stall100, .stall2s, .hang, .stalledLog: 10
        case .clockAhead, .clockBehind, .clockDecade, .clockDrift, .abandon: 8
        case .deaf, .mute, .flap, .delay, .lossy, .capped, .slowNames: 15
        case .single, .chain, .hub, .constrained, .upgrade: 30
        case .hotRange, .destroyInTurn: 45
        case .burst, .everything: 60
        case .kill, .silence, .drain, .fill, .flipLog, .flipTable, .renew, .destroy, .drainStop,
            .drainCancel, .clone, .rolledBack, .stranger, .doctored, .stolen, .rotate, .revoke,
            .move, .badDelete, .badWrites, .switchOver, .killSwitchOver, .losePrimary,
            .loseMajority, .rekey:
            3
        }
    }
}

/// The nodes that a fault affects.
package enum FaultTarget: String, Codable, Sendable {
    /// The node that leads the most tablets.
    case leader
    case follower
    /// All nodes, within milliseconds.
    case all
    /// All nodes of a host. Each round takes the next host that leads loaded tablets.
    case host
    /// All nodes of a datacenter. Each round takes the next datacenter that leads loaded tablets.
    case dc
    /// All nodes of a city. Each round takes the next city that leads loaded tablets. For
    /// ``Injection/loseMajority``, this is the city with the most nodes.
    case city
}

/// A round of a drill: one fault under load.
package struct PlannedRound: Hashable, Sendable {
    package var injection: Injection
    package var target: FaultTarget
    /// The duration of the fault; nil for the default of the injection.
    package var seconds: Int?

    /// The duration of the fault.
    var duration: Duration { .seconds(seconds ?? injection.seconds) }
}
