import TenonCore
import TenonEtcdMessages
import TenonWire

/// The settings of an executor.
package struct ExecutorSettings: Sendable {
    package var cacheBytesMax = 256 << 20
    /// The time for which replaced revisions stay; nil if only clients compact.
    package var history: Duration? = .seconds(3_600)
    /// The time between two progress reports to a quiet watch.
    package var progressInterval = Duration.seconds(600)
    /// The address of all gateways in the list of members; nil for the address of each.
    package var clientURL: String?

    package init() {}

    /// The memory of the ``KeyIndex``.
    var indexBytesMax: Int { max(cacheBytesMax / 4, 32 << 10) }
}

/// Runs the requests of one tenure in order. Each turn has these steps:
///
/// 1. Load the rows that the waiting requests name.
/// 2. Run each request in memory.
/// 3. Commit all writes, or only confirm the tenure if there are none (Rule E1).
/// 4. Send the answers and events, and begin the long reads.
final class BatchExecutor {
    /// The time between two searches for leases that have ended.
    static let tickInterval = Duration.milliseconds(250)
    /// A batch ends at the first of these bounds, so that it mostly fits into one transaction.
    private static let keysMax = 2_048
    private static let writesMax = 3_000
    private static let writeBytesMax = 2 << 20
    private static let answerBytesMax = 16 << 20
    private static let timeMax = Duration.milliseconds(100)
    /// The most that one turn ages the leases. During an outage, no client can renew them.
    private static let agingMax = Duration.milliseconds(750)

    private let service: EtcdService
    private let settings: ExecutorSettings
    private var tenure: Tenure
    private let store: RevisionStore
    private let leases: LeaseTable
    private let sideReads: SideReads
    private let watches: WatchHub
    let renewals: Renewals
    private var room = WaitingRoom()
    private var sweeper: HistorySweeper
    /// The requests without an answer, the oldest first.
    private var backlog: [Submission] = []
    private var (lastTick, lastProgress) = (Duration.zero, Duration.zero)
    private var space = SpaceGate()
    private var lastChangeCount: Int = 0
    private var figures = EtcdService.Figures()

    /// - Parameter sideRows: the keyspace through a second client, for long reads.
    init(
        _ tenure: Tenure, _ service: EtcdService, url: String, _ settings: ExecutorSettings,
        sideRows: (any RowStore)? = nil
    )
        async throws
    {
        (self.tenure, self.service, self.settings) = (tenure, service, settings)
        let view = RowView(tenure.rows, at: tenure.version, cacheBytesMax: settings.cacheBytesMax)
        store = RevisionStore(view, tenure.head)
        store.index = KeyIndex(
            bytesMax: settings.indexBytesMax, isEmpty: tenure.head.liveBytes == 0)
        leases = try await LeaseTable(store, service.leaseCovers)
        sideReads = SideReads(
            service, sideRows ?? tenure.rows, memberID: EtcdMember(url: url).id,
            revision: tenure.head.revision)
        watches = try await WatchHub(store, sideReads)
        renewals = Renewals(service, leases.clock, tenure, memberID: sideReads.memberID)
        sweeper = HistorySweeper(history: settings.history, inheritsBookmarks: watches.hasBookmarks)
        publishFigures()
    }

    /// Serves until the service stops or the tenure ends.
    func run() async throws {
        let renewals = renewals
        async let renewing: Void = renewals.run()
        var failure = EtcdError.leaderChanged
        defer {
            service.stop()
            sideReads.stop()
            for submission in backlog + room.removeAll() + service.take() {
                submission.caller.fail(failure)
            }
        }
        var last = ContinuousClock.now
        do {
            for await _ in service.signals {
                let now = ContinuousClock.now
                try await turn(after: now - last)
                last = now
            }
            backlog += room.removeAll() + service.take()
            repeat { try await turn(after: .zero) } while !backlog.isEmpty
            sideReads.detach(from: store)
            watches.reportLastProgress()
            await renewing
        } catch {
            failure = EtcdError(reporting: error)
            throw error
        }
    }

    /// Runs one batch. `elapsed` is the time since the start of the previous turn.
    func turn(after elapsed: Duration) async throws {
        leases.now += min(elapsed, Self.agingMax)
        try await store.applyJournalPart(through: &tenure)
        try await leases.covers.learn(from: store.view, until: .now + Self.timeMax)
        backlog += try await room.admit(service.take(), to: store)
        var keyCount = 0
        let batch = Array(
            backlog.prefix { submission in
                defer { keyCount += max(1, submission.use.records.count) }
                return keyCount < Self.keysMax
            })
        let isTick = leases.now - lastTick >= Self.tickInterval
        let needsProof = isTick || self.needsProof(batch)
        // For a batch of reads, the confirmation travels together with the loads.
        let provesEarly = needsProof && !batch.contains { $0.use.writes }
        let (held, oldSweeper) = (tenure, sweeper)
        let answers: [Verdict]
        if provesEarly {
            async let version = held.confirm()
            answers = try await prepare(batch, isTick: isTick)
            store.view.version = try await version
        } else {
            answers = try await prepare(batch, isTick: isTick)
        }
        var changes: [KeyChange] = []
        if store.view.writeCount > 0 || store.head != tenure.head {
            do {
                changes = try await store.commit(
                    through: &tenure, usingReserve: allowed == .deletion, defersJournal: true)
            } catch let refusal as SpaceRefusal where !refusal.isOfJournal {
                // The reads have seen the refused writes, so the whole batch runs again.
                store.revert(to: tenure.head)
                leases.revert()
                (sweeper, lastChangeCount) = (oldSweeper, 0)
                space.noteRefusal(at: leases.now)
                return service.wake()
            }
            renewals.note(revision: store.head.revision)
            leases.committed()
            figures.commits += 1
        } else if needsProof, !provesEarly {
            store.view.version = try await tenure.confirm()
        }
        lastChangeCount = changes.count
        try await finish(batch, answers, changes)
        if isTick { try await store.view.extendFilter() }
    }

    /// Without a proof, a replaced gateway would begin a watch before its successor's writes.
    private func needsProof(_ batch: [Submission]) -> Bool {
        batch.contains(where: \.request.needsProof)
            || !batch.isEmpty && service.unchallengedUntil.withLock { $0 } <= .now
    }

    /// Takes the first two steps of a turn.
    private func prepare(_ batch: [Submission], isTick: Bool) async throws -> [Verdict] {
        try await keepHouse(isTick: isTick)
        try await load(batch)
        return try await run(batch)
    }

    private func keepHouse(isTick: Bool) async throws {
        if isTick {
            lastTick = leases.now
            watches.forgetGone()
        }
        guard allowed >= .compaction else { return }
        if isTick {
            leases.findExpired()
            let first = store.head.firstWatchable
            sweeper.compactOld(&store.head, now: leases.now)
            if store.head.firstWatchable > first, allowed == .addition { watches.stageQuiet() }
        }
        // The events of the compacted revision keep all that it has deleted, and no put can follow.
        if allowed < .addition { store.head.loaded = max(store.head.loaded, store.head.compacted) }
        // More changes go than the last batch has added, so that no load outruns a compaction.
        var due = lastChangeCount
        while due >= 0, sweeper.hasWork(store.head), !isFull {
            due -= try await sweeper.step(store)
        }
        let end = ContinuousClock.now + Self.timeMax / 4
        while mayRevoke, !isFull, ContinuousClock.now < end {
            try await leases.revokeNextExpired()
        }
    }

    private var allowed: WriteKind { space.allowed(at: leases.now) }
    private var mayRevoke: Bool { leases.hasExpired && allowed >= .deletion }

    private var isFull: Bool {
        store.view.writeCount >= Self.writesMax || store.pendingBytes >= Self.writeBytesMax
    }

    /// Brings the records of single keys into the cache, and then their values.
    private func load(_ batch: [Submission]) async throws {
        let wanted = batch.flatMap { $0.isSideRead ? [] : $0.use.records }
        guard !wanted.isEmpty else { return }
        var valueRows: Set<Bytes> = []
        var bytesLeft = min(Self.answerBytesMax, settings.cacheBytesMax / 4)
        for (use, row) in zip(wanted, try await store.view.rows(wanted.map(\.row)))
        where use.needsValue && !row.isEmpty && bytesLeft > 0 {
            let record = try KeyRecord(decoding: row)
            guard let key = record.valueRow, valueRows.insert(key).inserted else { continue }
            bytesLeft -= record.valueBytes
        }
        try await store.view.rows(Array(valueRows))
    }

    /// The result of a request within its batch.
    private enum Verdict {
        case answer(any HeadedResponse)
        case failure(EtcdError)
        /// The request runs after the commit, or its client has left.
        case later
    }

    /// Runs the first requests of a batch, and returns one verdict for each of these.
    private func run(_ batch: [Submission]) async throws -> [Verdict] {
        let (meter, end) = (AnswerMeter(), ContinuousClock.now + Self.timeMax)
        var verdicts: [Verdict] = []
        for submission in batch {
            do {
                guard let verdict = try await store.atomically({ try await run(submission, meter) })
                else { break }
                verdicts.append(verdict)
            } catch let error as EtcdError {
                verdicts.append(.failure(error))
            }
            if isFull || meter.bytes >= Self.answerBytesMax || ContinuousClock.now >= end { break }
        }
        return verdicts
    }

    /// Returns nil if the request continues in the next batch.
    private func run(_ submission: Submission, _ meter: AnswerMeter) async throws -> Verdict? {
        guard !submission.isSideRead, !submission.caller.isGone else { return .later }
        guard submission.use.writeKind <= allowed else { throw EtcdError.noSpace }
        for id in submission.use.leases { try await leases.requireWritable(id, submission.permit) }
        let call = KeyCall(store, meter, leases: leases)
        var response: any HeadedResponse
        switch submission.request {
        case .watch: return .later
        case .range(let request): response = try await call.range(request)
        case .put(let request): response = try await call.put(request)
        case .delete(let request): response = try await call.delete(request)
        case .transaction(let request): response = try await call.transaction(request)
        case .compact(let request):
            guard request.revision != store.head.compacted else { throw EtcdError.compacted }
            try store.head.requireReadable(request.revision)
            store.head.compacted = request.revision
            response = EtcdCompactionResponse()
        case .grant(let request): response = try leases.grant(request)
        case .revoke(let request):
            guard try await leases.revoke(request.id, submission.permit) else { return nil }
            response = EtcdLeaseRevokeResponse()
        case .renew(let request): response = try await leases.renew(request.id, submission.permit)
        case .timeToLive(let request):
            response = try await leases.timeToLive(request, submission.permit, meter)
        case .leases: response = try await leases.list(submission.permit, meter)
        case .status: response = store.head.status(of: sideReads.memberID)
        case .members:
            var list = EtcdMemberListResponse()
            list.members = service.members.withLock { $0 }.map { url in
                var member = EtcdMember(url: url)
                member.clientUrls = [settings.clientURL ?? url]
                return member
            }
            response = list
        case .alarms: response = EtcdAlarmResponse()
        case .defragment: response = EtcdDefragmentResponse()
        }
        response.header = store.head.header(of: sideReads.memberID)
        return .answer(response)
    }

    private func finish(_ batch: [Submission], _ verdicts: [Verdict], _ changes: [KeyChange])
        async throws
    {
        for (submission, verdict) in zip(batch, verdicts) {
            switch verdict {
            case .answer(let response): submission.caller.send(response)
            case .failure(let error): submission.caller.fail(error)
            case .later: if submission.isSideRead { sideReads.enqueue(submission) }
            }
        }
        backlog.removeFirst(verdicts.count)
        sideReads.advance(on: store, after: changes)
        try await watches.publish(changes)
        for submission in batch.prefix(verdicts.count) {
            guard case .watch(let request) = submission.request else { continue }
            watches.handle(request, of: submission.caller, submission.permit)
        }
        try await watches.catchUp()
        if leases.now - lastProgress >= settings.progressInterval {
            lastProgress = leases.now
            watches.reportProgress()
        }
        figures.requests += verdicts.count
        publishFigures()
        let hasChores = mayRevoke || sweeper.hasWork(store.head) && allowed >= .compaction
        if !backlog.isEmpty || !room.isEmpty || store.head.journalParts > 0 || hasChores {
            service.wake()
        }
    }

    private func publishFigures() {
        let head = store.head
        (figures.term, figures.revision) = (head.term, head.revision)
        (figures.compacted, figures.liveBytes) = (max(0, head.compacted), head.liveBytes)
        (figures.watches, figures.watchesBehind) = (watches.count, watches.behindCount)
        (figures.leases, figures.lastTurn) = (leases.count, .now)
        var all = figures
        all.requests += renewals.count
        service.published.withLock { $0 = all }
    }
}
