public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The changes of one version. An event has all watched changes of its transactions.
public struct WatchEvent: Hashable, Sendable {
    /// The version of the changes.
    public let version: Version
    /// The changes: first the deleted ranges, then the other changes in the order of their keys.
    public let changes: [Change]
    /// The position after this event.
    public let position: WatchPosition

    /// Creates an event, for example in a test.
    public init(version: Version, changes: [Change], position: WatchPosition) {
        (self.version, self.changes, self.position) = (version, changes, position)
    }
}

/// The changes of a range of keys, as an endless sequence. See <doc:WatchingChanges>.
///
/// The sequence reports each change once, or throws an error. It continues through changes of
/// leaders, splits and moves, and waits while no replica answers.
public struct Watch: AsyncSequence, Sendable {
    /// The position before the first event.
    public let start: WatchPosition
    let keyspace: Keyspace
    let origin: TokenOrigin
    let isInOrder: Bool
    var progressInterval: TimeSpan?

    /// Returns this watch with further events that have no changes, but a newer position.
    ///
    /// A program that stores these positions can continue after a restart, however long its keys
    /// have been quiet.
    ///
    /// - Parameter interval: The shortest time between an event and such a report. It must be well
    ///   below the keyspace's retention.
    public func withProgress(every interval: Duration) -> Watch {
        var watch = self
        watch.progressInterval = TimeSpan(interval)
        return watch
    }

    /// Returns an iterator that begins at ``start``.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    /// Returns the same watch from a position that one of its iterators has reached.
    package func continuing(after position: WatchPosition) -> Watch {
        Watch(start: position, keyspace: keyspace, origin: origin, isInOrder: isInOrder)
    }

    /// Asks each tablet once, and throws if the caller lacks the right or the start is too old.
    /// Without this call, only the iterator finds these errors.
    package func confirm(timeout: Duration) async throws(TenonError) {
        let deadline = keyspace.endOfCall(after: timeout)
        try keyspace.require(start.epoch, of: origin)
        try await keyspace.following { () async throws(TenonError) in
            var progress = WatchProgress(start.parts, isInOrder: false)
            progress.divide(among: try await keyspace.tablets(deadline))
            for (_, tablet, poll) in progress.nextPolls() {
                var request = poll
                request.mayWait = false
                _ = try await keyspace.perform(
                    .ask(.watch(request)),
                    .part(tablet.tablet, tablet.generation, of: keyspace.name),
                    deadline: deadline)
                keyspace.context?.claim?.release(tablet.tablet)
            }
        }
    }

    /// An iterator over the events of a watch.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private typealias Reply = (poll: WatchProgress.Poll, result: CallResult, deadline: Instant)

        /// The requests under way, which end with the iterator.
        private final class Requests {
            var tasks: [WatchProgress.Poll: Task<Void, Never>] = [:]

            deinit { for task in tasks.values { task.cancel() } }
        }

        private let keyspace: Keyspace
        private let epoch: Epoch
        private let origin: TokenOrigin
        private var progress: WatchProgress
        private let progressInterval: TimeSpan?
        /// The time and the position of the last event.
        private var reported: (at: Instant, position: WatchPosition)
        private let requests = Requests()
        private let mailbox: AsyncStream<Reply>.Continuation
        private var replies: AsyncStream<Reply>.Iterator

        fileprivate init(_ watch: Watch) {
            keyspace = watch.keyspace
            watch.keyspace.context?.claim?.releaseAll()
            epoch = watch.start.epoch
            origin = watch.origin
            progress = WatchProgress(watch.start.parts, isInOrder: watch.isInOrder)
            progressInterval = watch.progressInterval
            reported = (watch.keyspace.now, watch.start)
            let (stream, continuation) = AsyncStream.makeStream(of: Reply.self)
            (replies, mailbox) = (stream.makeAsyncIterator(), continuation)
        }

        /// Waits for the next event.
        ///
        /// - Throws: ``TenonError/Kind/historyGone`` if changes may be missing, because the caller
        ///   is further behind than the keyspace's retention, after an operator's recovery, or
        ///   because the keyspace or the cluster was replaced.
        public mutating func next() async throws -> WatchEvent? {
            while true {
                if let event = try takeReceivedEvent() ?? dueProgress {
                    reported = (keyspace.now, event.position)
                    return event
                }
                try await receive()
            }
        }

        private var dueProgress: WatchEvent? {
            guard let progressInterval, keyspace.now >= reported.at + progressInterval,
                position != reported.position, let version = position.parts.map(\.version).min()
            else { return nil }
            return WatchEvent(version: version, changes: [], position: position)
        }

        /// The position up to which all changes are reported. It also advances without events.
        package var position: WatchPosition {
            WatchPosition(progress.position, epoch: epoch, origin: origin)
        }

        /// Removes and returns the next event, if it needs no further answer of a tablet.
        package mutating func takeReceivedEvent() throws(TenonError) -> WatchEvent? {
            try keyspace.require(epoch, of: origin)
            guard let (version, changes) = progress.nextEvent() else { return nil }
            return WatchEvent(version: version, changes: changes, position: position)
        }

        /// Waits until a request to a tablet ends, which takes some seconds if no key changes.
        ///
        /// - Precondition: ``takeReceivedEvent()`` has returned nil.
        package mutating func receive() async throws(TenonError) {
            if progress.needsTablets {
                let lineage = try await keyspace.lineage(
                    continuing: origin, of: "the watch", keyspace.endOfCall(after: nil))
                if progress.divide(among: lineage.tablets) { keyspace.context?.claim?.releaseAll() }
            }
            progress.logic = keyspace.client.loop.directory?.logic.inForce ?? progress.logic
            for (poll, tablet, request) in progress.nextPolls() { send(request, poll, tablet) }
            guard let reply = await replies.next(isolation: #isolation) else { throw .cancellation }
            try take(reply)
        }

        private func send(
            _ request: WatchRequest, _ poll: WatchProgress.Poll, _ tablet: Participant
        ) {
            // A tablet is asked again only when the reader has taken its changes.
            keyspace.context?.claim?.release(tablet.tablet)
            let deadline = keyspace.endOfCall(after: nil) + WatchRequest.waitMax
            let call = Call(
                work: .ask(.watch(request)),
                route: .part(tablet.tablet, tablet.generation, of: keyspace.name),
                deadline: deadline, context: keyspace.context)
            let loop = keyspace.client.loop
            requests.tasks[poll] = loop.surroundings.startTask { [mailbox] in
                let result = await loop.perform(call)
                mailbox.yield((poll, result, deadline))
            }
        }

        private mutating func take(_ reply: Reply) throws(TenonError) {
            requests.tasks[reply.poll] = nil
            switch reply.result {
            case .success(.changes(let batch)): progress.received(batch, for: reply.poll)
            case .success(let other): throw other.unexpectedAnswer
            case .failure(let error):
                // An earlier failure has another cause than an outage, for example a shutdown.
                let isLate = keyspace.now + .seconds(1) >= reply.deadline
                let isOutage = isLate && (error.kind == .unavailable || error.kind == .overloaded)
                guard isOutage || error.kind == .moved else { throw error }
                progress.failed(reply.poll, hasMoved: error.kind == .moved)
            }
        }
    }
}
