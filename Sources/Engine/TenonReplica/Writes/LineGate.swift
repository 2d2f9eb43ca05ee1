import TenonCore
import TenonWaiting
import TenonWire

/// The writes of a tablet that wait until the links to a quorum take more entries (Rule Q5).
///
/// A log commits in order, so a small write can pass bulk data only before the log. Here, the
/// connections take turns, and a small write of a connection without waiting writes passes at once.
struct LineGate {
    /// The uncommitted bytes that a tablet may have on any line.
    static let floorBytes = 32 << 10
    /// The longest write that may pass, and the bytes of all such writes between two grants.
    private static let (smallBytes, passBytesMax) = (4 << 10, 16 << 10)
    /// The bytes after which the turn of a connection ends.
    private static let turnBytes = 8 << 10
    /// The age at which a grant is renewed, although it is not used up.
    private static let grantSpan = TimeSpan.milliseconds(10)
    /// The wait of a large write after which small writes of its own connection pass it.
    private static let orderSpan = TimeSpan.milliseconds(50)

    private var queues: [ConnectionID: FIFO<ArrivingWrite>] = [:]
    private var turns = FIFO<ConnectionID>()
    private var servedBytes = 0
    private var credit = LineGate.floorBytes
    private var passBytes = LineGate.passBytesMax
    private var grantEnd = Instant.zero
    /// The credit below which a tablet writes so much that it looks at its links again.
    private var creditMin = LineGate.floorBytes
    /// Bytes of the commands of all waiting writes.
    private(set) var bytes = 0

    var isEmpty: Bool { bytes == 0 }
    /// Whether a write of any size may continue at once.
    var isOpen: Bool { isEmpty && credit > 0 }

    /// Whether a write of `count` bytes may continue at once. If so, it uses up its credit.
    mutating func admits(_ count: Int, of connection: ConnectionID, now: Instant) -> Bool {
        if isOpen {
            credit -= count
            return true
        }
        guard count <= min(Self.smallBytes, passBytes) else { return false }
        if let first = queues[connection]?.first {
            guard first.command.count > Self.smallBytes,
                now.since(first.waiter.arrivedAt) > Self.orderSpan
            else { return false }
        }
        passBytes -= count
        return true
    }

    /// Returns the wait of a connection's first write so far.
    func wait(of connection: ConnectionID, now: Instant) -> TimeSpan {
        queues[connection]?.first.map { now.since($0.waiter.arrivedAt) } ?? .zero
    }

    mutating func append(_ write: ArrivingWrite) {
        let connection = write.waiter.client.id
        if queues[connection] == nil { turns.append(connection) }
        queues[connection, default: FIFO()].append(write)
        bytes += write.command.count
    }

    /// Whether the links must be looked at. A tablet that writes little keeps the rest of an old
    /// grant instead, up to ``floorBytes``.
    mutating func wantsGrant(now: Instant) -> Bool {
        guard isOpen else { return true }
        guard now >= grantEnd else { return false }
        guard credit > creditMin else { return true }
        let excess = max(0, credit - Self.floorBytes)
        credit = credit - excess
        creditMin = creditMin - excess
        return false
    }

    /// Sets the bytes that may continue. The last write may exceed them.
    mutating func grant(_ count: Int, now: Instant) {
        credit = count
        grantEnd = now + Self.grantSpan
        creditMin = count - Self.turnBytes
        if count > 0 { passBytes = Self.passBytesMax }
    }

    /// Removes the next write; nil if none waits, or the grant is used up.
    mutating func takeNext() -> ArrivingWrite? {
        guard credit > 0, let connection = turns.first,
            let write = queues[connection]?.removeFirst()
        else { return nil }
        let count = write.command.count
        bytes = bytes - count
        credit = credit - count
        servedBytes = servedBytes + count
        let isDone = queues[connection]?.isEmpty == true
        if isDone || servedBytes >= Self.turnBytes {
            _ = turns.removeFirst()
            servedBytes = 0
            if isDone { queues[connection] = nil } else { turns.append(connection) }
        }
        return write
    }

    /// Removes and returns the writes that satisfy `condition`. - Complexity: O(writes).
    mutating func remove(where condition: (ArrivingWrite) -> Bool) -> [ArrivingWrite] {
        var removed: [ArrivingWrite] = []
        for connection in turns.removeAll() {
            removed += queues[connection]?.remove(where: condition) ?? []
            if queues[connection]?.isEmpty == true {
                queues[connection] = nil
            } else {
                turns.append(connection)
            }
        }
        bytes -= removed.reduce(0) { $0 + $1.command.count }
        return removed
    }

    /// Returns the refusal of a write that has not run.
    static func refusal(after wait: TimeSpan) -> Refusal {
        Refusal(
            .overloaded,
            "the links to the other replicas are full: write less, or add bandwidth",
            retryAfterMilliseconds: UInt32(min(wait.wholeMilliseconds + 1, 1_000)))
    }
}
