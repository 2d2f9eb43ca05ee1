package import TenonCore

/// A line for the operator's log. Notices never contain keys or values of clients.
package struct Notice: Sendable, Hashable {
    package enum Level: UInt8, Sendable, Hashable {
        case info, warning, error
    }

    /// The kind of a notice. Scripts and alerts rely on these names, while the texts may change.
    package enum Event: String, CaseIterable, Sendable {
        // The node and the cluster.
        case nodeStarted, clusterFormed, modeChanged, command, peerRefused, messageDropped
        case failurePredicted, failureUnlikely, certificateWarning, faultInjected
        // Tablets.
        case leaderElected, roleChanged, tabletSplit, replicaCreated, replicaRemoved, replicaFailed
        case snapshotWanted, snapshotReceiving, snapshotInstalled
        case snapshotSendFailed, snapshotReceiveFailed
        // Disks.
        case logFull, logFreed, logTornTail, logDamaged, logRepaired, storeDamaged
        case fileFailed, fileDamaged, replicaQuarantined, digestsDiffer
        // Clocks.
        case clockWrong, clockRight, clockStopped, clockRunning, entryUntimely
    }

    package var level: Level
    package var event: Event
    /// The tablet that the notice is about; nil if it is about the whole node.
    package var tablet: TabletID?
    package var text: String

    package init(_ level: Level, _ event: Event, tablet: TabletID? = nil, _ text: String) {
        self.level = level
        self.event = event
        self.tablet = tablet
        self.text = text
    }
}

/// A notice with its time.
package struct NodeEvent: Hashable, Sendable {
    /// The number of events that a node keeps.
    package static let keptMax = 1_024

    package var time: WallTime
    package var notice: Notice
    /// The number of similar notices that followed directly, and are not listed.
    package var repeats: UInt32 = 0

    package init(_ notice: Notice, at time: WallTime) {
        self.time = time
        self.notice = notice
    }
}

extension NodeEvent: WireValue {
    /// Layout: time 8 · level 1 · event · tablet 8 (0 for none) · text · repeats 4.
    package func encode(to writer: inout ByteWriter) {
        writer.time(time)
        writer.uint8(notice.level.rawValue)
        notice.event.rawValue.encode(to: &writer)
        writer.identifier(notice.tablet ?? TabletID(0))
        notice.text.encode(to: &writer)
        writer.uint32(repeats)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        time = try reader.time()
        let level: Notice.Level = try reader.choice("level")
        guard let event = Notice.Event(rawValue: try String(from: &reader)) else {
            throw .malformed("an unknown event")
        }
        let tablet = try TabletID(from: &reader)
        notice = Notice(
            level, event, tablet: tablet == TabletID(0) ? nil : tablet, try String(from: &reader))
        repeats = try reader.uint32()
    }
}
