import TenonCore
import TenonNodeSettings
import TenonWaiting

/// The client connections of a node, and the connections that have output for this turn.
final class ClientTable {
    private var connections: [ConnectionID: ClientConnection] = [:]
    /// Connections with output, in the order of their first output.
    private var touched: [ClientConnection] = []
    /// Connections with held reads, in the order of their first held reads.
    private var holding: [ClientConnection] = []
    let memory: ClientMemory

    init(_ configuration: NodeConfiguration) { memory = ClientMemory(configuration) }

    var count: Int { connections.count }

    subscript(id: ConnectionID) -> ClientConnection? { connections[id] }

    func insert(_ client: ClientConnection) {
        precondition(connections[client.id] == nil, "connection \(client.id) was opened twice")
        connections[client.id] = client
    }

    func remove(_ id: ConnectionID) { connections.removeValue(forKey: id)?.close() }

    /// Returns the connections that satisfy `condition`, sorted by ID.
    func all(where condition: (ClientConnection) -> Bool) -> [ClientConnection] {
        connections.values.filter(condition).sorted { $0.id < $1.id }
    }

    /// Notes a connection that got its first output of this turn.
    func touch(_ client: ClientConnection) { touched.append(client) }

    /// Adds a connection that now has held reads.
    func add(holding client: ClientConnection) {
        #if INVARIANT_CHECKS
            precondition(
                !holding.contains { $0 === client },
                "connection \(client.id) is listed twice for its held reads")
        #endif
        holding.append(client)
    }

    /// Whether a held read can be served now.
    ///
    /// - Complexity: O(connections with held reads). At most `answerBytesMax` /
    ///   `crowdedAnswerBytesMax` of these connections are above their own bound.
    var canServeHeldReads: Bool {
        !holding.isEmpty && holding.contains { $0.account.takesAnswers } && !memory.isFull
    }

    /// Removes and returns the next held reads that can be served now, a few of each connection.
    func takeHeldReads() -> [HeldRead] {
        guard !holding.isEmpty, !memory.isFull else { return [] }
        var taken: [HeldRead] = []
        holding.removeAll { client in
            if client.account.takesAnswers { taken += client.takeHeldReads() }
            return !client.holdsReads
        }
        return taken
    }

    /// Removes and returns the output of this turn.
    func takeOutput() -> [(connection: ConnectionID, bytes: [UInt8])] {
        guard !touched.isEmpty else { return [] }
        defer { touched.removeAll(keepingCapacity: true) }
        return touched.compactMap { $0.isOpen ? ($0.id, $0.takeOutput()) : nil }
    }
}
