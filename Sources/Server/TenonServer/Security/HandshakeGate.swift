/// Decides which TLS handshake continues next, and which connection must go if there are too many.
///
/// The gate limits work, not connections: silent strangers cost nothing, and lock nobody out. The
/// addresses of members come first. All other addresses take turns, so a flood from one address
/// delays a client at another address by a single step.
struct HandshakeGate {
    /// The connections from one IPv4 address, or from one IPv6 network.
    private struct Source {
        /// Oldest first.
        var open: [Int] = []
        /// The connections that have received bytes, in the order of arrival.
        var ready: [Int] = []
    }

    private let connectionsMax: Int
    private var sources: [String: Source] = [:]
    /// The sources with a ready connection, in the order of their turns.
    private var turns: [String] = []
    private(set) var count = 0
    /// The sources of the cluster's nodes.
    var members: Set<String> = []

    init(connectionsMax: Int) { self.connectionsMax = connectionsMax }

    /// Adds a connection.
    ///
    /// - Returns: the connection that the caller must close, because there are too many: the oldest
    ///   of the source that has the most.
    mutating func opened(_ connection: Int, from source: String) -> Int? {
        sources[source, default: Source()].open.append(connection)
        count += 1
        guard count > connectionsMax else { return nil }
        // Among equal sources, a stranger goes before a member, and an old connection before a new.
        let ranks = sources.lazy.map { [members] in
            ($1.open.count, members.contains($0) ? 0 : 1, -$1.open[0])
        }
        return ranks.max(by: <).map { -$0.2 }
    }

    /// Notes that a connection has received bytes.
    mutating func received(on connection: Int, from source: String) {
        guard let ready = sources[source]?.ready, !ready.contains(connection) else { return }
        if ready.isEmpty { turns.append(source) }
        sources[source]?.ready.append(connection)
    }

    /// Removes a connection whose handshake has ended in any way.
    mutating func closed(_ connection: Int, from name: String) {
        guard var source = sources.removeValue(forKey: name),
            let place = source.open.firstIndex(of: connection)
        else {
            preconditionFailure("connection \(connection) from \(name) is not in the gate")
        }
        source.open.remove(at: place)
        count -= 1
        if source.ready == [connection] { turns.removeAll { $0 == name } }
        source.ready.removeAll { $0 == connection }
        if !source.open.isEmpty { sources[name] = source }
    }

    /// Whether a connection waits for its turn.
    var hasWork: Bool { !turns.isEmpty }

    /// Removes and returns the connection whose turn has come; nil if none is ready.
    mutating func takeNext() -> Int? {
        guard hasWork else { return nil }
        let name = turns.remove(at: turns.firstIndex(where: members.contains) ?? 0)
        let next = sources[name]?.ready.removeFirst()
        if sources[name]?.ready.isEmpty == false { turns.append(name) }
        return next
    }
}
