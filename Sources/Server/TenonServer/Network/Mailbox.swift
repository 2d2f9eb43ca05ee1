internal import Dispatch
internal import NIOConcurrencyHelpers
internal import NIOCore

/// An item that a ``Mailbox`` carries to another event loop.
protocol Mail: Sendable {
    /// Acts on the receiving loop.
    func deliver()
}

/// Carries items from one event loop to another, in order and in batches.
///
/// A batch costs three locks, and at most one wake-up. If the receiver falls behind by
/// `bytesMax`, the sender's thread waits. So of two opposite mailboxes, only one may have a bound.
///
/// `@unchecked Sendable`: only the sender uses `staged`, and only the receiver `taken` and `turns`.
final class Mailbox<Item: Mail>: @unchecked Sendable {
    private struct Batch {
        var items: [Item] = []
        var bytes = 0

        mutating func removeAll() {
            // A rare burst must not keep its memory.
            items.removeAll(keepingCapacity: items.count <= 4_096)
            bytes = 0
        }
    }

    private let sender: any EventLoop
    private let receiver: any EventLoop
    private let bytesMax: Int
    private var staged = Batch()
    private let shared = NIOLockedValueBox((batch: Batch(), isReceiverCalled: false))
    /// Lets the receiver read its sockets, even if a new batch arrives during each delivery.
    private let turns: TurnScheduler
    private var taken = Batch()
    /// Gets a signal when the receiver takes a full batch.
    private let space = DispatchSemaphore(value: 0)

    init(from sender: any EventLoop, to receiver: any EventLoop, bytesMax: Int = .max) {
        precondition(sender !== receiver, "an event loop would wait for itself")
        self.sender = sender
        self.receiver = receiver
        self.bytesMax = bytesMax
        turns = TurnScheduler(on: receiver)
    }

    /// Adds an item, which leaves at the latest after the events that the sender is handling now.
    /// An item without `bytes` never ends a batch early.
    func post(_ item: consuming Item, bytes: Int = 0) {
        sender.assertInEventLoop()
        if staged.items.isEmpty { sender.execute { self.flush() } }
        staged.items.append(item)
        staged.bytes += bytes
        if staged.bytes >= bytesMax / 4 { flush() }
    }

    /// Passes the posted items to the receiver now.
    func flush() {
        guard !staged.items.isEmpty else { return }
        let (isFirst, isFull) = shared.withLockedValue { shared in
            if shared.batch.items.isEmpty {
                swap(&shared.batch, &staged)
            } else {
                shared.batch.items += staged.items
                shared.batch.bytes += staged.bytes
            }
            defer { shared.isReceiverCalled = true }
            return (!shared.isReceiverCalled, shared.batch.bytes >= bytesMax)
        }
        staged.removeAll()
        if isFirst { receiver.execute { self.deliver() } }
        if isFull { space.wait() }
    }

    private func deliver() {
        shared.withLockedValue { swap(&$0.batch, &taken) }
        if taken.bytes >= bytesMax { space.signal() }
        for item in taken.items { item.deliver() }
        taken.removeAll()
        let hasMore = shared.withLockedValue { shared in
            shared.isReceiverCalled = !shared.batch.items.isEmpty
            return shared.isReceiverCalled
        }
        if hasMore { turns.schedule { self.deliver() } }
    }
}
