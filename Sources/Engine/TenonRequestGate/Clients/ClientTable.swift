import TenonCore
import TenonNodeBase

/// The client connections of a node, and the connections that have output for this turn.
struct ClientTable {
    private var connections: [ConnectionID: ClientConnection] = [:]
    /// Connections with output, in the order of their first output.
    private var touched: [ClientConnection] = []
    let memory: ClientMemory

    init(_ configuration: NodeConfiguration) { memory = ClientMemory(configuration) }

    var count: Int { connections.count }

    subscript(id: ConnectionID) -> ClientConnection? { connections[id] }

    mutating func insert(_ client: ClientConnection) {
        precondition(connections[client.id] == nil, "connection \(client.id) was opened twice")
        connections[client.id] = client
    }

    mutating func remove(_ id: ConnectionID) { connections.removeValue(forKey: id)?.close() }

    /// Returns the connections that satisfy `condition`, sorted by ID.
    func all(where condition: (ClientConnection) -> Bool) -> [ClientConnection] {
        connections.values.filter(condition).sorted { $0.id < $1.id }
    }

    /// Notes connections that got their first output of this turn.
    mutating func touch(_ clients: [ClientConnection]) { touched.append(contentsOf: clients) }

    /// Removes and returns the output of this turn.
    mutating func takeOutput() -> [(connection: ConnectionID, bytes: [UInt8])] {
        guard !touched.isEmpty else { return [] }
        defer { touched.removeAll(keepingCapacity: true) }
        return touched.compactMap { $0.isOpen ? ($0.id, $0.takeOutput()) : nil }
    }
}
