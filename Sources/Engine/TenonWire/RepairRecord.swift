package import TenonCore

/// The settings and the progress of re-replication, as the directory stores them (Rule R1).
///
/// Operators write the settings, and the directory's leader writes the ``nodes``.
package struct RepairRecord: Hashable, Sendable {
    /// The problems of a node.
    package struct Troubles: OptionSet, Hashable, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// The node has been silent for longer than a restart takes.
        package static let absent = Troubles(rawValue: 1)
        /// The node has been silent for the ``RepairRecord/delay``.
        package static let dead = Troubles(rawValue: 2)
        /// The node gets new replicas only if no node with more free space fits.
        package static let lowSpace = Troubles(rawValue: 4)
        /// The disk has been nearly full for a while, so replicas leave it.
        package static let nearlyFull = Troubles(rawValue: 8)
        /// The node takes no writes (Rule L6).
        package static let full = Troubles(rawValue: 16)
        /// The last processes of the node have all ended soon after their start.
        package static let crashLoop = Troubles(rawValue: 32)
        /// The node answers, but its log makes no progress, for example because its disk hangs.
        package static let stalled = Troubles(rawValue: 64)
        /// The node is much slower than its peers: it is throttled, or freezes again and again.
        package static let slow = Troubles(rawValue: 128)
    }

    /// The state of the replacement of a node's voters.
    package enum Phase: UInt8, Sendable, CaseIterable {
        /// The node keeps its voters.
        case unneeded
        /// The delay has not passed yet.
        case waiting
        case copying
        case done
        /// No node can take the remaining voters, or their tablets cannot change their members.
        case blocked
        case off
        case paused
        case drained
        /// The node's whole city is silent.
        case cityLost
    }

    /// A node with a problem.
    package struct Node: Hashable, Sendable {
        package var id: NodeID
        package var troubles: Troubles
        package var phase: Phase
        /// The voters that the node still has; 0 in the phase `unneeded`.
        package var copiesLeft = 0
        /// The largest value that ``copiesLeft`` has had.
        package var copies = 0

        package init(id: NodeID, troubles: Troubles, phase: Phase) {
            self.id = id
            self.troubles = troubles
            self.phase = phase
        }
    }

    /// The delays that an operator may set.
    package static let delays = TimeSpan.seconds(1)...TimeSpan.days(30)
    /// The longest pause. A forgotten pause must end by itself.
    package static let pauseMax = TimeSpan.days(7)

    /// The silence after which a node counts as dead; zero if repair is off.
    package var delay = TimeSpan.seconds(300)
    /// The end of the announced maintenance; nil without one. The directory's leader clears it.
    package var pausedUntil: WallTime?
    /// Sorted by number.
    package var nodes: [Node] = []

    package init() {}

    /// Returns the recorded problems of a node.
    package func troubles(of node: NodeID) -> Troubles {
        nodes.first { $0.id == node }?.troubles ?? []
    }
}

extension RepairRecord: WireValue {
    /// Layout: delay 8 · (flag 1, end of the pause 8) · node count 4 · nodes.
    package func encode(to writer: inout ByteWriter) {
        writer.uint64(delay.nanoseconds)
        writer.flag(pausedUntil != nil)
        if let pausedUntil { writer.time(pausedUntil) }
        writer.list(nodes)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        delay = TimeSpan(nanoseconds: try reader.uint64())
        if try reader.flag("paused") { pausedUntil = try reader.time() }
        nodes = try reader.list("nodes", atMost: Directory.nodesMax)
    }
}

extension RepairRecord.Node: WireValue {
    /// Layout: node 4 · troubles 1 · phase 1 · copies left 4 · copies 4.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(id)
        writer.uint8(troubles.rawValue)
        writer.uint8(phase.rawValue)
        writer.uint32(UInt32(clamping: copiesLeft))
        writer.uint32(UInt32(clamping: copies))
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        id = try reader.identifier(NodeID.self)
        troubles = RepairRecord.Troubles(rawValue: try reader.uint8())
        phase = try reader.choice("phase")
        copiesLeft = Int(try reader.uint32())
        copies = Int(try reader.uint32())
    }
}

/// An operator's change of the ``RepairRecord``.
package enum RepairOrder: Hashable, Sendable, WireValue {
    /// Sets the delay. Zero turns repair off.
    case delay(TimeSpan)
    /// Announces maintenance of this length. Zero ends the maintenance.
    case pause(TimeSpan)

    /// The order in the words of the audit log.
    package var auditText: (verb: String, detail: String) {
        switch self {
        case .delay(.zero): ("repair off", "")
        case .delay(let span): ("repair on", "after \(span.wholeMilliseconds) ms")
        case .pause(.zero): ("repair resume", "")
        case .pause(let span): ("repair pause", "for \(span.wholeMilliseconds) ms")
        }
    }

    /// Layout: pause 1 · length 8.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .delay(let span), .pause(let span):
            writer.flag(self == .pause(span))
            writer.uint64(span.nanoseconds)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let isPause = try reader.flag("pause")
        let span = TimeSpan(nanoseconds: try reader.uint64())
        self = isPause ? .pause(span) : .delay(span)
    }
}
