package import TenonCore

/// A request for observations of a node. The answer is an ``Answer/document(_:)``.
package enum MonitorRequest: UInt8, Hashable, Sendable {
    /// Returns a ``NodeReport``.
    case report = 1
    /// Returns the metrics as text for Prometheus.
    case metrics = 2
    /// Returns a list of ``NodeEvent``.
    case events = 3
    /// Returns a list of ``SlowOperation``.
    case slowOperations = 4
    /// Returns the last lines of the node's log as text.
    case log = 5
    /// Returns ``Directory/layout``.
    case layout = 6

    // Nodes know the following requests from ``ClusterVersion/safeDefaults`` on.

    /// Returns a list of ``SlowOperation/WithClient``.
    case slowClients = 7
    /// Returns a list of ``Hotspot``.
    case hotspots = 8
    /// Returns a list of ``HistoryPoint``, with one point for each minute.
    case minutes = 9
}

/// The part of a node's observations that the console shows.
package struct NodeReport: Hashable, Sendable {
    /// The status, whose replicas can be a second old.
    package var status: NodeStatus
    /// The newest events, oldest first.
    package var events: [NodeEvent]
    /// The last ten minutes, oldest first.
    package var history: [HistoryPoint]

    package init(status: NodeStatus, events: [NodeEvent], history: [HistoryPoint]) {
        self.status = status
        self.events = events
        self.history = history
    }
}

extension NodeReport: WireValue {
    /// Layout: status · events · history.
    package func encode(to writer: inout ByteWriter) {
        status.encode(to: &writer)
        writer.list(events)
        writer.list(history)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        status = try NodeStatus(from: &reader)
        events = try reader.list("events", atMost: NodeEvent.keptMax)
        history = try reader.list("history", atMost: HistoryPoint.keptMax)
    }
}

/// The figures of a node for one second, or their summary for a minute.
package struct HistoryPoint: Hashable, Sendable {
    /// A figure of each point. Counts are for the second, and concern only keyspaces of users.
    package enum Series: Int, CaseIterable, Sendable {
        case writes, reads, refusals, unknownOutcomes
        case writeP99Micros, readP99Micros, logSyncP99Micros, loopTurnP99Micros
        case cpuMicros, memoryMiB, logKiB, leaders
    }

    /// The number of points that a node keeps: ten minutes.
    package static let keptMax = 600
    /// The number of points for whole minutes that a node keeps: a day.
    package static let minutesMax = 1_440

    /// The end of the second.
    package var time: WallTime
    private var values = [UInt32](repeating: 0, count: Series.allCases.count)

    package init(at time: WallTime) { self.time = time }

    /// The value of a series. Values above 2^32 - 1 are stored as this bound.
    package subscript(series: Series) -> UInt64 {
        get { UInt64(values[series.rawValue]) }
        set { values[series.rawValue] = UInt32(clamping: newValue) }
    }
}

extension HistoryPoint: WireValue {
    /// Layout: time 8 · 4 for each series.
    package func encode(to writer: inout ByteWriter) {
        writer.time(time)
        for value in values { writer.uint32(value) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        time = try reader.time()
        for place in values.indices { values[place] = try reader.uint32() }
    }
}
