import NIOCore
import Synchronization
import TenonCore
import TenonEtcd

/// Bounds the connections of an address, and their memory for incomplete requests and unsent answers.
final class ConnectionTable: Sendable {
    /// The destination of a connection's calls.
    enum Route {
        case served
        /// `upstream` leads to the gateway at `url`.
        case relayed(url: String, upstream: any Channel)
    }

    private struct Account {
        let line: ClientLine
        /// Nil while the connection waits for an active gateway.
        var route: Route?

        var bytes: Int { line.heldBytes.load(ordering: .relaxed) }
    }

    private struct State {
        var accounts: [ObjectIdentifier: Account] = [:]
        var bytes = 0
        var shed = 0

        mutating func remove(_ line: ClientLine) {
            guard accounts.removeValue(forKey: ObjectIdentifier(line)) != nil else { return }
            bytes -= line.heldBytes.load(ordering: .relaxed)
            line.isCounted.store(false, ordering: .relaxed)
        }
    }

    private let connectionsMax: Int
    private let bytesMax: Int
    private let state = Locked(State())

    init(connectionsMax: Int = 8_192, bytesMax: Int = 512 << 20) {
        (self.connectionsMax, self.bytesMax) = (connectionsMax, bytesMax)
    }

    /// `shed` counts the connections that a bound has refused or closed.
    var figures: (open: Int, bytes: Int, shed: Int) {
        state.withLock { ($0.accounts.count, $0.bytes, $0.shed) }
    }

    /// Adds a connection until it closes. Returns nil if the table is full.
    func open(_ channel: any Channel) -> ClientLine? {
        let line = ClientLine(channel, self)
        let hasSpace = state.withLock { state in
            guard state.accounts.count < connectionsMax else {
                state.shed += 1
                return false
            }
            state.accounts[ObjectIdentifier(line)] = Account(line: line)
            line.isCounted.store(true, ordering: .relaxed)
            return true
        }
        channel.closeFuture.whenComplete { [state] _ in state.withLock { $0.remove(line) } }
        return hasSpace ? line : nil
    }

    func assign(_ line: ClientLine, _ route: Route) {
        state.withLock { $0.accounts[ObjectIdentifier(line)]?.route = route }
    }

    /// The connections whose calls this gateway runs.
    var served: [ClientLine] {
        state.withLock { $0.accounts.values }.compactMap {
            if case .served = $0.route { $0.line } else { nil }
        }
    }

    /// The connections that this gateway has opened to other gateways.
    var relays: [(url: String, upstream: any Channel)] {
        state.withLock { $0.accounts.values }.compactMap {
            if case .relayed(let url, let upstream) = $0.route { (url, upstream) } else { nil }
        }
    }

    /// Above the bound, the connection with the most memory closes.
    fileprivate func hold(_ bytes: Int, for line: ClientLine) {
        state.withLock { state in
            guard line.isCounted.load(ordering: .relaxed) else { return }
            line.heldBytes.add(bytes, ordering: .relaxed)
            state.bytes += bytes
            guard state.bytes > bytesMax,
                let largest = state.accounts.values.max(by: { $0.bytes < $1.bytes })
            else { return }
            state.remove(largest.line)
            state.shed += 1
            largest.line.close()
        }
    }
}

/// The part of a connection that any thread may use.
final class ClientLine: Sendable {
    typealias Reply = (exchange: Exchange, content: Result<ByteBuffer, EtcdError>)

    /// The event by which the last handler learns that ``takeReplies()`` has some.
    struct RepliesWait: Sendable {}

    let channel: any Channel
    private let table: ConnectionTable
    private let replies = Locked<[Reply]>([])
    private let closing = Atomic(false)
    /// The table changes these two under its lock. Here, they cost a call no look-up.
    fileprivate let heldBytes = Atomic<Int>(0)
    fileprivate let isCounted = Atomic<Bool>(false)

    fileprivate init(_ channel: any Channel, _ table: ConnectionTable) {
        (self.channel, self.table) = (channel, table)
    }

    var isClosing: Bool { closing.load(ordering: .relaxed) }
    /// Whether a request is incomplete, or an answer is unsent.
    var holdsBytes: Bool { heldBytes.load(ordering: .relaxed) > 0 }

    /// Counts memory, or its release if `bytes` is negative.
    func hold(_ bytes: Int) { if bytes != 0 { table.hold(bytes, for: self) } }

    /// Passes a reply to the event loop, which writes all waiting replies together.
    func post(_ reply: Reply) {
        let isFirst = replies.withLock { replies in
            replies.append(reply)
            return replies.count == 1
        }
        guard isFirst else { return }
        channel.eventLoop.execute { [self] in
            // A closed channel has no handler that would take the replies.
            guard channel.isActive else { return _ = takeReplies() }
            channel.pipeline.fireUserInboundEventTriggered(RepliesWait())
        }
    }

    func takeReplies() -> [Reply] { replies.withLock { exchange(&$0, with: []) } }

    /// Closes the connection after the replies that are already posted.
    func close() {
        closing.store(true, ordering: .relaxed)
        channel.eventLoop.execute { [channel] in channel.close(promise: nil) }
    }

    /// Closes the connection later, unless the result is cancelled.
    @discardableResult
    func close(in delay: TimeAmount) -> Scheduled<Void> {
        channel.eventLoop.scheduleTask(in: delay) { [weak self] in self?.close() ?? () }
    }
}
