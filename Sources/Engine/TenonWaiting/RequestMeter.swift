package import TenonCore
package import TenonWire

/// The details of a request that may become a slow operation. Most requests have none.
package final class RequestTrail {
    var trace = TraceContext.none
    package var phases = SlowOperation.Phases()
    /// The start of the current load of blocks; nil if no blocks are being loaded.
    var fetchingSince: Instant?
    /// The first key of the request; nil while unknown.
    package var key: Bytes?
}

/// Counts the requests of a node by keyspace and kind, and collects slow operations.
///
/// This type is a class, so that each account counts its answers without a way to the node.
package final class RequestMeter {
    /// The position of a keyspace's figures, which a waiting request remembers.
    typealias Row = UInt8

    /// The number of keyspaces of users with figures of their own. Each costs Prometheus about 300
    /// series.
    static let keyspacesMax = 100
    /// The number of slow operations that get a record in each round of upkeep. During an overload,
    /// all requests are slow, and the others are only counted.
    package static let slowPerRoundMax = 8
    private static let otherRow: Row = 0
    private static let directoryRow: Row = 1

    /// The time of the current event or turn.
    package var now = Instant.zero
    package private(set) var keyspaces = [
        KeyspaceMetrics(nil, name: "(other)"), KeyspaceMetrics(.directory, name: "(directory)"),
        KeyspaceMetrics(.audit, name: "(audit)"),
    ]
    package private(set) var applies = DurationHistogram()
    /// The served reads and writes in the keyspaces of users.
    package private(set) var operations: UInt64 = 0
    private var rows: [KeyspaceID: Row] = [.directory: directoryRow, .audit: auditRow]
    private static let auditRow: Row = 2
    /// The rows of dropped keyspaces.
    private var freeRows: [Row] = []
    /// The result of the last look-up. Most requests have the keyspace of the previous request.
    private var lastLookUp = (keyspace: KeyspaceID.directory, row: directoryRow)
    private let slowBound: TimeSpan
    private var slow: [(operation: SlowOperation, key: Bytes?, keyspace: KeyspaceID?)] = []

    package init(slowBound: TimeSpan) { self.slowBound = slowBound }

    /// Gives each new keyspace a row, while there are rows left. Frees the rows of dropped
    /// keyspaces.
    package func adopt(_ current: [Directory.Keyspace]) {
        let living = current.filter { !$0.isDropped && !$0.id.isSystem }
        let ids = Set(living.map(\.id))
        for (row, figures) in keyspaces.enumerated() {
            guard let id = figures.id, !id.isSystem, !ids.contains(id) else { continue }
            rows[id] = nil
            keyspaces[row] = KeyspaceMetrics(nil, name: "")
            freeRows.append(Row(row))
        }
        add(living)
    }

    /// Gives rows to new keyspaces, as long as rows are free.
    package func add(_ new: [Directory.Keyspace]) {
        for keyspace in new
        where !keyspace.isDropped && !keyspace.id.isSystem && rows[keyspace.id] == nil {
            let figures = KeyspaceMetrics(keyspace.id, name: keyspace.name)
            if let row = freeRows.popLast() {
                rows[keyspace.id] = row
                keyspaces[Int(row)] = figures
            } else if keyspaces.count <= Int(Self.auditRow) + Self.keyspacesMax {
                rows[keyspace.id] = Row(keyspaces.count)
                keyspaces.append(figures)
            }
        }
        lastLookUp = (.directory, Self.directoryRow)
    }

    // MARK: Requests

    /// Notes in `waiter` the arrival and the kind of its request.
    package func began(_ request: Request, _ waiter: inout RequestWaiter) {
        let header = request.header
        waiter.kind = RequestKind(request.body)
        waiter.tablet = header.tablet
        if header.keyspace != lastLookUp.keyspace {
            lastLookUp = (header.keyspace, rows[header.keyspace] ?? Self.otherRow)
        }
        waiter.row = waiter.kind == .control ? Self.directoryRow : lastLookUp.row
        if header.trace.exists { waiter.withTrail { $0.trace = header.trace } }
    }

    /// Counts an answer of `bytes`.
    package func answered(_ waiter: RequestWaiter, with answer: Answer, bytes: Int) {
        let row = Int(waiter.row)
        let kind = Int(waiter.kind.rawValue)
        let duration = now.since(waiter.arrivedAt)
        let count = UInt64(waiter.count)
        var reason: Refusal.Reason?
        if case .refusal(let refusal) = answer {
            reason = refusal.reason
            keyspaces[row].refusals[Int(refusal.reason.rawValue)] += 1
            if refusal.isOutcomeUnknown { keyspaces[row].unknownOutcomes += 1 }
        } else {
            keyspaces[row].requests[kind].count(count, duration, Int(waiter.requestBytes), bytes)
            if waiter.row != Self.directoryRow, waiter.row != Self.auditRow { operations += count }
        }
        guard duration >= slowBound else { return }
        keyspaces[row].requests[kind].slow += count
        if slow.count < Self.slowPerRoundMax { recordSlow(waiter, duration, reason) }
    }

    /// Counts a request that the admission has refused.
    package func countExcess(of waiter: RequestWaiter, isOverRate: Bool) {
        let row = Int(waiter.row)
        if isOverRate { keyspaces[row].overRate += 1 } else { keyspaces[row].overCapacity += 1 }
    }

    /// Counts the phases of an applied entry.
    package func count(_ entry: AppliedEntry) {
        let proposedAt = entry.times.proposedAt
        let committedAt = entry.times.committedAt ?? now
        keyspaces[Int(entry.row)].admissions.record(proposedAt.since(entry.arrivedAt))
        keyspaces[Int(entry.row)].commits.record(committedAt.since(proposedAt))
        applies.record(now.since(committedAt))
    }

    /// Counts the confirmation of a round of reads that began at `start`.
    package func confirmed(since start: Instant, first: RequestWaiter) {
        keyspaces[Int(first.row)].readConfirmations.record(now.since(start))
    }

    // MARK: Slow operations

    /// Whether an answer to `waiter` would get a record now, so that its details are needed.
    package func wantsDetails(of waiter: RequestWaiter) -> Bool {
        now.since(waiter.arrivedAt) >= slowBound && slow.count < Self.slowPerRoundMax
    }

    private func recordSlow(
        _ waiter: RequestWaiter, _ duration: TimeSpan, _ reason: Refusal.Reason?
    ) {
        var operation = SlowOperation(
            waiter.kind, keyspace: keyspaces[Int(waiter.row)].name, tablet: waiter.tablet,
            duration: duration, at: WallTime(milliseconds: 0))
        operation.refusal = reason
        operation.client = waiter.client.caller.source
        operation.trace = waiter.trail?.trace ?? .none
        operation.phases = waiter.trail?.phases ?? operation.phases
        let known = operation.phases
        let explained =
            known.fetching.nanoseconds + known.replicating.nanoseconds
            + known.applying.nanoseconds
        operation.phases.waiting = TimeSpan(
            nanoseconds: duration.nanoseconds - min(duration.nanoseconds, explained))
        // The digest of a denied key would confirm a guess (Rule P2).
        let key = reason == .denied ? nil : waiter.trail?.key
        slow.append((operation, key, keyspaces[Int(waiter.row)].id))
    }

    /// Removes and returns the slow operations, with digests instead of their keys.
    package func takeSlow(at time: WallTime, salt: @autoclosure () -> Secret) -> [SlowOperation] {
        defer { slow = [] }
        return slow.map { operation, key, keyspace in
            var operation = operation
            operation.time = time
            guard let key, let keyspace else { return operation }
            operation.keyDigest = SipHash.digest(of: key, in: keyspace, salt: salt())
            return operation
        }
    }
}

extension KeyspaceMetrics.Requests {
    fileprivate mutating func count(_ times: UInt64, _ span: TimeSpan, _ received: Int, _ sent: Int)
    {
        duration.record(span, times: times)
        requestBytes += UInt64(received)
        responseBytes += UInt64(sent)
    }
}

extension RequestWaiter {
    package var meter: RequestMeter { client.meter }

    /// Lets `body` change the details of the request, which are created if necessary.
    package mutating func withTrail(_ body: (RequestTrail) -> Void) {
        let details = trail ?? RequestTrail()
        trail = details
        body(details)
    }

    /// Notes that the request begins to wait for blocks.
    package mutating func beginFetch() {
        let now = meter.now
        withTrail { $0.fetchingSince = now }
    }

    /// Notes that the blocks of ``beginFetch()`` have arrived.
    package func endFetch() {
        guard let trail, let start = trail.fetchingSince else { return }
        trail.phases.fetching = (meter.now + trail.phases.fetching).since(start)
        trail.fetchingSince = nil
    }
}

/// The times at which a proposed entry has reached each stage.
package struct ProposalTimes {
    package internal(set) var proposedAt: Instant
    /// Nil while the leader's own log does not have the entry on disk.
    package var durableAt: Instant?
    package var committedAt: Instant?

    /// Creates the times of an entry that is neither durable nor committed.
    package init(proposedAt: Instant) {
        self.proposedAt = proposedAt
    }
}

/// The times of an applied entry, and the keyspace and the arrival of its first write.
package struct AppliedEntry {
    let times: ProposalTimes
    let row: RequestMeter.Row
    let arrivedAt: Instant
}
