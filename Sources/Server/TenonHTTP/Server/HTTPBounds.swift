/// The connections, running requests and bytes of an HTTP address, with their bounds.
struct HTTPBounds {
    /// A kind of request that needs work, and may outlive its connection.
    enum Work: Int, CaseIterable {
        case observation, data, watch
        /// The acquisition of a lock, which can wait for minutes.
        case lock
    }

    /// The largest size of the unsent events of all watches, in bytes. This bound is separate, so
    /// that slow readers cannot stop writes.
    static let eventBytesMax = 64 << 20
    /// The largest size of the bodies of all running watches, in bytes. This bound is separate,
    /// because a watch keeps its body for long.
    static let watchBodyBytesMax = 64 << 20
    /// The largest size of all bodies and unsent answers together, in bytes.
    static let bytesMax = 64 << 20
    /// The size up to which an answer is sent in any case, in bytes.
    static let smallAnswerBytes = 16 << 10
    /// The largest size of all heads, and of all requests that were sent ahead, in bytes. This
    /// bound is separate, so that strangers cannot displace the bodies of principals.
    static let inputBytesMax = 16 << 20
    /// The bytes of such input that each connection may have in any case, as for a health check.
    private static let smallInputBytes = 16 << 10

    private let connectionsMax: Int
    /// For each connection, the number of its last use; nil while a principal's request runs.
    private var lastUses: [Int: UInt64?] = [:]
    private var useCount: UInt64 = 0
    private var running = Work.allCases.map { _ in 0 }
    private(set) var eventBytes = 0
    private var watchBodyBytes = 0
    private var bytes = 0
    private(set) var inputBytes = 0

    init(connectionsMax: Int) { self.connectionsMax = connectionsMax }

    var connectionCount: Int { lastUses.count }

    /// Adds a connection. If there are too many, returns the connection to close: the one that has
    /// been idle for the longest time, which can be the new one. So silent strangers cannot lock
    /// out a health check.
    mutating func opened(_ connection: Int) -> Int? {
        useCount += 1
        lastUses[connection] = useCount
        guard lastUses.count > connectionsMax else { return nil }
        let surplus = lastUses.min { ($0.value ?? .max) < ($1.value ?? .max) }?.key ?? connection
        closed(surplus)
        return surplus
    }

    /// Notes whether a request of a principal runs on a connection.
    mutating func note(_ connection: Int, isBusy: Bool) {
        guard let index = lastUses.index(forKey: connection) else { return }
        useCount += 1
        lastUses.values[index] = isBusy ? nil : useCount
    }

    mutating func closed(_ connection: Int) { lastUses.removeValue(forKey: connection) }

    /// Returns the largest number of requests of a kind that run at the same time. Watches and
    /// locks leave a quarter of the connections to other requests, such as the release of a lock.
    func runningMax(of work: Work) -> Int {
        switch work {
        case .observation: 64
        case .data: 1_024
        case .watch: connectionsMax / 2
        case .lock: connectionsMax / 4
        }
    }

    /// Counts a request, unless too many of its kind are running.
    mutating func begin(_ work: Work) -> Bool {
        guard running[work.rawValue] < runningMax(of: work) else { return false }
        running[work.rawValue] += 1
        return true
    }

    mutating func end(_ work: Work) {
        precondition(running[work.rawValue] > 0, "a request for \(work) ends, but none runs")
        running[work.rawValue] -= 1
    }

    /// Counts bytes of a body, unless they do not fit.
    mutating func reserve(body count: Int) -> Bool {
        guard bytes + count <= Self.bytesMax else { return false }
        bytes += count
        return true
    }

    /// Counts the bytes of a frame, unless they are many and do not fit.
    mutating func reserve(frame count: Int) -> Bool {
        guard count > Self.smallAnswerBytes else { return reserve(answer: count) }
        return reserve(body: count)
    }

    /// Changes the size of the body of a connection's watch from `held` to `count`, unless it does
    /// not fit.
    mutating func resize(watchBody held: inout Int, to count: Int) -> Bool {
        guard watchBodyBytes + count - held <= Self.watchBodyBytesMax else { return false }
        watchBodyBytes += count - held
        held = count
        return true
    }

    /// Counts the bytes of an answer, unless the memory is already used up.
    mutating func reserve(answer count: Int) -> Bool {
        guard count <= Self.smallAnswerBytes || bytes < Self.bytesMax else { return false }
        bytes += count
        return true
    }

    /// Counts the bytes of events, unless their memory is already used up.
    mutating func reserve(events count: Int) -> Bool {
        guard count <= Self.smallAnswerBytes || eventBytes < Self.eventBytesMax else {
            return false
        }
        eventBytes += count
        return true
    }

    /// Stops counting events that are sent or dropped.
    mutating func release(events count: Int) {
        precondition(count <= eventBytes, "\(count) B of \(eventBytes) B of events are released")
        eventBytes -= count
    }

    /// Changes the size of a connection's input from `held` to `count`, unless it does not fit.
    mutating func resize(input held: inout Int, to count: Int) -> Bool {
        let growth = max(count, Self.smallInputBytes) - max(held, Self.smallInputBytes)
        guard inputBytes + growth <= Self.inputBytesMax else { return false }
        inputBytes += growth
        held = count
        return true
    }

    mutating func release(_ count: Int) {
        precondition(count <= bytes, "\(count) B are released, but only \(bytes) B are counted")
        bytes -= count
    }
}
