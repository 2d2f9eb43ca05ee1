package import TenonClient
import TenonCore
package import TenonText

/// A message to the reader of a watch. A new watch can continue after each message (Rule S11).
package struct WatchMessage: Sendable {
    /// The value of the field `event`.
    package enum Kind: String, Sendable {
        /// The first message.
        case start
        /// The changes of one version.
        case change
        /// A newer position. Without it, a quiet watch's position would leave the retention.
        case progress
        /// The last message of a watch that has not failed.
        case end
    }

    package let kind: Kind
    package let json: JSON

    /// Creates a message without changes.
    package init(_ kind: Kind, at position: WatchPosition) {
        self.init(kind, ["position": .string(Base64.encode(position.bytes))])
    }

    fileprivate init(_ kind: Kind, _ content: JSON) {
        guard case .object(let members) = content else {
            preconditionFailure("a message is an object, not \(content)")
        }
        self.kind = kind
        json = .object([.init("ok", true), .init("event", .string(kind.rawValue))] + members)
    }
}

/// The messages of a watch between its start and its end.
///
///     while let message = try await feed.next() { … }
package struct WatchFeed {
    /// The shortest time between a message and a report of progress.
    private static let progressInterval = Duration.seconds(3)

    private let watch: Watch
    private var events: Watch.AsyncIterator
    private var eventsLeft: Int

    /// - Parameter limit: the number of events with changes after which the feed ends.
    package init(_ watch: Watch, limit: Int) {
        self.watch = watch
        events = watch.makeAsyncIterator()
        eventsLeft = limit
    }

    /// The message that ends the watch after the messages so far.
    package var end: WatchMessage { WatchMessage(.end, at: events.position) }

    /// Waits for changes or for progress. Returns nil at the limit, and in a cancelled task.
    package mutating func next() async throws(TenonError) -> WatchMessage? {
        let progressAt = ContinuousClock.now + Self.progressInterval
        while eventsLeft > 0, !Task.isCancelled {
            if let message = try takeReceived() { return message }
            if .now >= progressAt { return WatchMessage(.progress, at: events.position) }
            do throws(TenonError) {
                try await events.receive()
            } catch {
                guard Task.isCancelled else { throw error }
            }
        }
        return nil
    }

    /// Removes and returns the next changes, if they have already arrived.
    package mutating func takeReceived() throws(TenonError) -> WatchMessage? {
        guard eventsLeft > 0, let event = try events.takeReceivedEvent() else { return nil }
        eventsLeft -= 1
        return WatchMessage(.change, AnswerJSON.event(event))
    }

    /// Frees the changes that have arrived ahead of the reader. ``next()`` fetches them again.
    package mutating func dropReceived() {
        events = watch.continuing(after: events.position).makeAsyncIterator()
    }
}
