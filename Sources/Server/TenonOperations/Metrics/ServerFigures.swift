package import TenonCore

/// The figures of a node that its engine does not know.
package struct ServerFigures: Sendable {
    /// The connections to the HTTP address.
    package struct HTTP: Sendable {
        package var connections = 0
        package var opened: UInt64 = 0
        /// Connections that were closed because there were too many.
        package var refused: UInt64 = 0
        /// The number of answers by their status code.
        package var answers: [UInt: UInt64] = [:]

        package init() {}
    }

    /// The writes that the node sends to its own cluster as a client, for the audit log.
    package struct Probes: Sendable {
        package var durations = DurationHistogram()
        package var failures: UInt64 = 0

        package init() {}
    }

    package var startedAt: WallTime
    package var openFiles = 0
    package var filesMax = 0
    /// The lines of the log that standard error has not taken.
    package var droppedLogLines: UInt64 = 0
    package var http = HTTP()
    /// Nil without an audit log.
    package var probes: Probes?
    /// The end of the node's certificate, of its CA, and of the first client's; empty without TLS.
    package var certificates: [(role: String, expiresAt: WallTime)] = []

    package init(startedAt: WallTime) { self.startedAt = startedAt }
}
