import TenonCore
import TenonEtcdMessages
import TenonWire

/// All watches of a tenure. The executor uses the hub only while no write waits for its commit.
///
/// A watch is either current and gets the changes of each commit, or it is behind. A watch falls
/// behind if its client lags, and later continues from the log. So no events pile up in memory.
final class WatchHub {
    private struct Stream {
        let caller: any EtcdCaller
        var watchers: [Int64: Watcher] = [:]
        var nextID: Int64 = 0
        var hasAskedForProgress = false
    }

    /// The memory of all watches.
    private static let bytesMax = 128 << 20
    /// The most events that the executor itself prepares for a watch, in bytes.
    private static let directBytesMax = 3 * EventFilter.messageBytes
    /// The same for all watches that catch up in one turn.
    private static let turnBytesMax = 16 << 20
    /// The most changes that the creation of a watch looks at.
    private static let glanceMax = 256

    private let store: RevisionStore
    private let sideReads: SideReads
    private var streams: [ObjectIdentifier: Stream] = [:]
    private var current = WatchIndex()
    private var behind: Set<Watcher> = []
    /// The streams whose progress request waits for watches that are behind.
    private var awaitingProgress: Set<ObjectIdentifier> = []
    private var tail: LogTail
    private var reader = CatchUpReader()
    private var quiet: QuietWatches
    private var absent = AbsentWatches()
    private var bytes = 0
    private(set) var count = 0

    init(_ store: RevisionStore, _ sideReads: SideReads) async throws {
        (self.store, self.sideReads) = (store, sideReads)
        // The first revision has no changes.
        tail = LogTail(after: store.head.revision == 1 ? 0 : store.head.revision)
        let row = try await store.view.row(RowKey.quiet.prefix)
        quiet = row.isEmpty ? QuietWatches() : try QuietWatches(decoding: row)
    }

    var behindCount: Int { behind.count }
    var hasBookmarks: Bool { !quiet.isEmpty }
    private var header: EtcdResponseHeader { store.head.header(of: sideReads.memberID) }

    /// Passes the changes of a commit to the current watches.
    func publish(_ changes: [KeyChange]) async throws {
        guard !changes.isEmpty else { return }
        tail.append(changes)
        for (watchers, places) in current.matches(changes) {
            let concerned = places.sorted().map { changes[$0] }
            for watcher in watchers {
                watcher.next = max(watcher.next, concerned[0].revision)
                if try await deliver(concerned, to: watcher, compacted: -1) != nil { continue }
                current.remove(watcher)
                behind.insert(watcher)
            }
        }
    }

    /// Handles a message of a stream.
    func handle(_ request: EtcdWatchRequest, of caller: any EtcdCaller, _ permit: Permit) {
        let key = ObjectIdentifier(caller)
        if streams[key] == nil { streams[key] = Stream(caller: caller) }
        switch request.requestUnion {
        case .createRequest(let request): create(request, of: caller, permit)
        case .cancelRequest(let request):
            if let watcher = streams[key]?.watchers[request.watchID] { cancel(watcher) }
        case .progressRequest:
            awaitingProgress.insert(key)
            streams[key]?.hasAskedForProgress = true
        case nil: break
        }
    }

    /// Continues the watches that are behind, and answers the progress requests that they held up.
    func catchUp() async throws {
        for (watcher, reading) in reader.takeReadings()
        where behind.contains(watcher) && watcher.needsRead && !watcher.caller.isCongested {
            finishRead(of: watcher, reading)
        }
        let first = store.head.firstWatchable
        for watcher in behind where watcher.next < first && !watcher.caller.isCongested {
            if quiet.covers(watcher.filter, from: watcher.next, store.head) {
                watcher.next = first
            } else {
                cancel(watcher) { $0.compactRevision = first }
            }
        }
        let ready = Array(behind.lazy.filter { $0.next >= first && !$0.caller.isCongested })
        try await serveFromTail(ready.filter { !$0.needsRead })
        if reader.isIdle, !ready.isEmpty || behind.isEmpty {
            reader.begin(for: ready.filter(\.needsRead), on: store, sideReads)
        }
        for key in awaitingProgress
        where streams[key]?.watchers.values.allSatisfy(isCurrent) ?? true {
            var response = EtcdWatchResponse()
            (response.header, response.watchID) = (header, -1)
            streams[key]?.caller.send(response)
            awaitingProgress.remove(key)
        }
    }

    /// Tells the quiet watches that have asked for it how far they are.
    func reportProgress() {
        for stream in streams.values where !stream.caller.isCongested {
            for watcher in stream.watchers.values where watcher.wantsProgress {
                if watcher.isQuiet, isCurrent(watcher) { watcher.send(header) }
                watcher.isQuiet = true
            }
        }
    }

    /// Tells the watches how far they are before a handover, so that they resume without a scan.
    ///
    /// A client that has never asked may not expect an answer without events. It gets one only if
    /// its watch would otherwise end as compacted.
    func reportLastProgress() {
        let head = store.head
        for stream in streams.values {
            for watcher in stream.watchers.values
            where isCurrent(watcher) && watcher.resumesAt <= head.revision {
                let canResume =
                    watcher.resumesAt >= head.firstWatchable
                    || quiet.covers(watcher.filter, from: watcher.resumesAt, head)
                if watcher.wantsProgress || stream.hasAskedForProgress || !canResume {
                    watcher.send(header)
                }
            }
        }
    }

    /// Stages the bookmarks for a compaction by age, which the same commit contains.
    func stageQuiet() {
        let (first, wasEmpty) = (store.head.firstWatchable, quiet.isEmpty)
        let open = streams.values.flatMap(\.watchers.values).map(silence)
        absent.forget(before: first)
        quiet = QuietWatches(open + absent.newestFirst, before: first)
        if !quiet.isEmpty || !wasEmpty { store.view.stage(RowKey.quiet.prefix, quiet.encoded()) }
    }

    private func silence(of watcher: Watcher) -> Silence {
        Silence(
            filter: watcher.filter, start: watcher.quietFrom,
            end: behind.contains(watcher) ? watcher.next : store.head.revision + 1)
    }

    /// Whether a watch may get a progress report. One before its start would move the start back.
    private func isCurrent(_ watcher: Watcher) -> Bool {
        !behind.contains(watcher) && watcher.start <= store.head.revision
    }

    /// Frees the streams that have ended.
    func forgetGone() {
        for (key, stream) in streams where stream.caller.isGone {
            streams[key] = nil
            awaitingProgress.remove(key)
            for watcher in stream.watchers.values {
                absent.add(silence(of: watcher))
                remove(watcher)
            }
        }
    }

    private func create(
        _ request: EtcdWatchCreateRequest, of caller: any EtcdCaller, _ permit: Permit
    ) {
        let key = ObjectIdentifier(caller)
        var id = request.watchID == 0 ? streams[key]?.nextID ?? 0 : request.watchID
        while request.watchID == 0, streams[key]?.watchers[id] != nil { id += 1 }
        let watcher = Watcher(request, id: id, of: caller, revision: store.head.revision)
        if let reason = refusal(of: watcher, permit) {
            return watcher.send(header) {
                ($0.watchID, $0.created, $0.canceled, $0.cancelReason) = (-1, true, true, reason)
            }
        }
        if request.watchID == 0 { streams[key]?.nextID = id + 1 }
        streams[key]?.watchers[id] = watcher
        (count, bytes) = (count + 1, bytes + watcher.footprint)
        behind.insert(watcher)
        if watcher.start == 0, let last = tail.changes(from: store.head.revision),
            last.count <= Self.glanceMax, !last.contains(where: watcher.filter.matches)
        {
            watcher.quietFrom = store.head.revision
        }
        watcher.send(header) { $0.created = true }
    }

    private func refusal(of watcher: Watcher, _ permit: Permit) -> String? {
        if !permit.mayRead(watcher.filter.span) {
            "rpc error: code = PermissionDenied desc = \(EtcdError.denied)"
        } else if watcher.filter.span.isEmpty {
            "mvcc: watcher range is empty"
        } else if streams[ObjectIdentifier(watcher.caller)]?.watchers[watcher.id] != nil {
            "mvcc: duplicate watch ID provided on the WatchStream"
        } else {
            bytes < Self.bytesMax ? nil : "\(EtcdError.tooManyRequests)"
        }
    }

    private func cancel(_ watcher: Watcher, _ explain: (inout EtcdWatchResponse) -> Void = { _ in })
    {
        remove(watcher)
        watcher.send(header) { response in
            response.canceled = true
            explain(&response)
        }
    }

    private func remove(_ watcher: Watcher) {
        streams[ObjectIdentifier(watcher.caller)]?.watchers[watcher.id] = nil
        if behind.remove(watcher) == nil { current.remove(watcher) }
        (count, bytes) = (count - 1, bytes - watcher.footprint)
    }

    /// Sends all due events among `changes`, and returns their size; nil if it has sent none instead.
    private func deliver(_ changes: some Sequence<KeyChange>, to watcher: Watcher, compacted: Int64)
        async throws -> Int?
    {
        let filter = watcher.filter
        let due = changes.filter { $0.revision >= watcher.next && filter.matches($0) }
        guard !due.isEmpty else { return 0 }
        let size = due.reduce(0) { $0 + filter.size(of: $1) }
        guard size <= Self.directBytesMax, !watcher.caller.isCongested else { return nil }
        watcher.send(try await filter.events(of: due, compacted: compacted, in: store), header)
        return size
    }

    /// Makes the watches current whose events are in memory, and marks the others for a read.
    private func serveFromTail(_ watchers: [Watcher]) async throws {
        for watcher in watchers { watcher.needsRead = tail.changes(from: watcher.next) == nil }
        let near = watchers.filter { !$0.needsRead }
        guard let changes = near.lazy.map(\.next).min().flatMap(tail.changes) else { return }
        let finder = ChangeFinder(changes, searches: near.count)
        var bytesLeft = Self.turnBytesMax
        for watcher in near where !watcher.caller.isCongested {
            if watcher.next <= store.head.revision {
                watcher.needsRead = true
                guard bytesLeft > 0 else { continue }
                let own = finder.places(in: watcher.filter.span).lazy.map { changes[$0] }
                let size = try await deliver(own, to: watcher, compacted: store.head.compacted)
                bytesLeft -= size ?? Self.directBytesMax
                guard size != nil else { continue }
                watcher.needsRead = false
            }
            behind.remove(watcher)
            current.insert(watcher)
        }
    }

    private func finishRead(of watcher: Watcher, _ reading: LogSection.Reading) {
        guard let events = reading.events else {
            return cancel(watcher) { $0.cancelReason = "\(EtcdError.answerTooLarge)" }
        }
        watcher.send(events, header)
        (watcher.next, watcher.needsRead) = (reading.next, false)
        reader.noteServed(watcher)
    }
}
