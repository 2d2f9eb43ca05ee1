import TenonClient
package import TenonCore
package import TenonSecurity
package import TenonWire

/// Appends the records of one node to the chain that all nodes share.
package struct ChainWriter: Sendable {
    /// The longest pause that a node leaves for other nodes.
    private static let pauseMax = Duration.milliseconds(250)

    private let log: AuditLog
    /// The place of the next record among this node's records.
    private var origin: AuditRecord.Origin
    /// The record of an append without an answer. The next attempt must send the same bytes, or the
    /// events could enter the chain twice.
    private var unconfirmed: AuditLog.Stored?
    /// Whether the chain was seen to contain ``lastOwn``.
    private var isLastOwnFound = false
    /// The end of the pause for other nodes.
    private var nextAppend = ContinuousClock.now
    /// The newest record that this node has written.
    package private(set) var lastOwn: AuditHead

    /// - Parameter lastOwn: the newest record that the node remembers from an earlier boot.
    package init(_ log: AuditLog, node: NodeID, boot: BootNumber, lastOwn: AuditHead) {
        self.log = log
        origin = AuditRecord.Origin(node: node, boot: boot, count: 1)
        self.lastOwn = lastOwn
    }

    /// Appends a record, and replaces each key by its digest. After an error, the caller must
    /// repeat the call with the same events.
    package mutating func append(
        _ events: [AuditEvent], secret: Secret, as node: Credentials, at time: WallTime
    ) async throws {
        if ContinuousClock.now < nextAppend { try await Task.sleep(until: nextAppend) }
        if let unconfirmed, case .recorded = try await attempt(unconfirmed) { return }
        var events = try ChainWriter.hidingKeys(of: events, secret: secret)
        var head = try await log.head()
        if try await isLastOwnLost(before: head) {
            var cut = AuditEvent(AuditEvent.cutVerb, by: "\(node.holder)", at: time)
            (cut.outcome, cut.number) = (.failed, lastOwn.number)
            events.append(cut)
        }
        while true {
            let record = AuditRecord(after: head, from: origin, at: time, events: events)
            switch try await attempt(
                AuditLog.Stored(number: record.number, bytes: record.signed(as: node)))
            {
            case .recorded: return
            case .overtaken(let other?): head = other
            case .overtaken(nil): head = try await log.head()
            }
        }
    }

    private enum Attempt {
        case recorded
        /// Another record has the number; nil if a trim has already deleted that record.
        case overtaken(by: AuditHead?)
    }

    private mutating func attempt(_ record: AuditLog.Stored) async throws(TenonError) -> Attempt {
        let begin = ContinuousClock.now
        unconfirmed = record
        let result = try await log.perform(AuditKeys.append(record.bytes, as: record.number))
        unconfirmed = nil
        if !result.succeeded {
            guard case .value(let found?) = result.results.first else { return .overtaken(by: nil) }
            guard found.bytes == record.bytes else {
                return .overtaken(by: AuditHead(number: record.number, digest: found.bytes.sha256))
            }
        }
        if result.results.last == .deleted(found: true) {
            // Another node is waiting. It needs about two attempts to reach the end of the chain.
            nextAppend =
                .now
                + min((ContinuousClock.now - begin) * Int.random(in: 2...5), ChainWriter.pauseMax)
        }
        (lastOwn, isLastOwnFound) = (record.head, true)
        origin.count += 1
        return .recorded
    }

    /// Whether the chain has lost this node's newest record, for example in a recovery.
    private func isLastOwnLost(before head: AuditHead) async throws -> Bool {
        if head.number < lastOwn.number { return true }
        guard !isLastOwnFound, lastOwn != .empty else { return false }
        let found = try await log.records(from: lastOwn.number, limit: 1).first
        return found?.number == lastOwn.number && found?.head != lastOwn
    }

    private static func hidingKeys(of events: [AuditEvent], secret: Secret) throws(SecurityError)
        -> [AuditEvent]
    {
        let keyed = try KeyedDigest(secret: secret)
        var events = events
        for place in events.indices {
            for index in events[place].keys.indices {
                events[place].keys[index] = try keyed.digest(
                    of: events[place].keys[index], count: AuditEvent.keyDigestBytes)
            }
        }
        return events.withEvidenceAsEvents()
    }
}
