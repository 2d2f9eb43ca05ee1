import TenonCore
import TenonEtcdMessages

/// All watches of a tenure. The executor uses the hub only while no write waits for its commit.
///
/// A watch is either current and gets the changes of each commit, or it is behind. A watch falls
/// behind if its client lags, and later continues from the log. So no events pile up in memory.
final class WatchHub {
    private struct Stream {
        let caller: any EtcdCaller
        var watchers: [Int64: Watcher] = [:]
        var nextID: Int64 = 0
    }

    private typealias Reading = Result<(events: [EtcdEvent], next: Int64), EtcdError>

    /// The memory of all watches.
    private static let bytesMax = 128 << 20
    /// The most events that the executor itself prepares for a watch, in bytes.
    private static let directBytesMax = 3 * EventFilter.messageBytes
    private static let readsMax = 8

    private let store: RevisionStore
    private let sideReads: SideReads
    private var streams: [ObjectIdentifier: Stream] = [:]
    private var current = WatchIndex()
    private var behind: Set<Watcher> = []
    /// The streams whose progress request waits for watches that are behind.
    private var awaitingProgress: Set<ObjectIdentifier> = []
    private var tail: LogTail
    private var reads: [(watcher: Watcher, result: Locked<Reading?>)] = []
    private var bytes = 0
    private(set) var count = 0

    init(_ store: RevisionStore, _ sideReads: SideReads) {
        (self.store, self.sideReads) = (store, sideReads)
        tail = LogTail(after: store.head.revision)
    }

    var behindCount: Int { behind.count }
    private var header: EtcdResponseHeader { store.head.header(of: sideReads.memberID) }

    /// Passes the changes of a commit to the current watches.
    func publish(_ changes: [KeyChange]) async throws {
        guard !changes.isEmpty else { return }
        tail.append(changes)
        for (watchers, places) in current.matches(changes) {
            let concerned = places.sorted().map { changes[$0] }
            for watcher in watchers {
                watcher.next = max(watcher.next, concerned[0].revision)
                if try await deliver(concerned[...], to: watcher, compacted: -1) { continue }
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
        case .progressRequest: awaitingProgress.insert(key)
        case nil: break
        }
    }

    /// Continues the watches that are behind, and answers the progress requests that they held up.
    func catchUp() async throws {
        for read in exchange(&reads, with: []) {
            guard let result = read.result.withLock({ $0.take() }) else {
                reads.append(read)
                continue
            }
            if behind.contains(read.watcher) { finishRead(of: read.watcher, result) }
        }
        for watcher in behind where !watcher.isReading && !watcher.caller.isCongested {
            if watcher.next < store.head.firstWatchable {
                cancel(watcher) { $0.compactRevision = store.head.firstWatchable }
            } else if let changes = tail.changes(from: watcher.next),
                try await deliver(changes, to: watcher, compacted: store.head.compacted)
            {
                behind.remove(watcher)
                current.insert(watcher)
            } else if reads.count < Self.readsMax {
                beginRead(for: watcher)
            }
        }
        guard !awaitingProgress.isEmpty else { return }
        for key in awaitingProgress.subtracting(behind.map { ObjectIdentifier($0.caller) }) {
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
                let isCurrent = !behind.contains(watcher) && watcher.next <= store.head.revision + 1
                if watcher.isQuiet, isCurrent { watcher.send(header) }
                watcher.isQuiet = true
            }
        }
    }

    /// Frees the streams that have ended.
    func forgetGone() {
        for (key, stream) in streams where stream.caller.isGone {
            streams[key] = nil
            awaitingProgress.remove(key)
            for watcher in stream.watchers.values { remove(watcher) }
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

    /// Sends all due events among `changes`. Returns false if it has sent none instead.
    private func deliver(_ changes: ArraySlice<KeyChange>, to watcher: Watcher, compacted: Int64)
        async throws -> Bool
    {
        let filter = watcher.filter
        let due = changes.filter { $0.revision >= watcher.next && filter.matches($0) }
        guard !due.isEmpty else { return true }
        let size = due.reduce(0) { $0 + filter.size(of: $1) }
        guard size <= Self.directBytesMax, !watcher.caller.isCongested else { return false }
        watcher.send(try await filter.events(of: due, compacted: compacted, in: store), header)
        return true
    }

    private func beginRead(for watcher: Watcher) {
        let (filter, first, result) = (watcher.filter, watcher.next, Locked<Reading?>(nil))
        watcher.isReading = true
        reads.append((watcher, result))
        sideReads.begin(on: store) { store, meter in
            let found = try await filter.read(from: first, in: store, meter)
            result.withLock { $0 = .success(found) }
        } failed: { error in
            result.withLock { $0 = .failure(error) }
        }
    }

    private func finishRead(of watcher: Watcher, _ result: Reading) {
        switch result {
        case .success(let found):
            watcher.send(found.events, header)
            (watcher.next, watcher.isReading) = (found.next, false)
        case .failure(.answerTooLarge):
            cancel(watcher) { $0.cancelReason = "\(EtcdError.answerTooLarge)" }
        // The client opens a new stream, and continues its watches there.
        case .failure: watcher.caller.fail(.timedOut)
        }
    }
}
