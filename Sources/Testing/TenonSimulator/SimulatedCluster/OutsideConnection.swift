package import TenonCore
package import TenonWire

/// The connection of a client that is no part of the simulation. TenonMemory connects real clients
/// in this way.
package struct OutsideConnection {
    private let link: ClientLink

    /// Connects to a node, and sends the client's hello. Returns nil if the node is down.
    ///
    /// - Parameters:
    ///   - receive: called for each frame of the node.
    ///   - closed: called once, at the end of the connection.
    package init?(
        to node: Int, of cluster: SimulatedCluster, hello: ClientHello,
        receive: @escaping (Frame) -> Void, closed: @escaping () -> Void
    ) {
        guard let process = cluster.host(node).process else { return nil }
        link = ClientLink(cluster, process, hello: hello, receive: receive, closed: closed)
    }

    /// Sends bytes to the node.
    package func send(_ bytes: [UInt8]) { link.sendToNode(bytes) }

    /// Resets the connection. Both ends learn of the reset at once.
    package func reset() { link.reset() }

    /// Splits bytes into whole frames.
    package static func frames(in bytes: [UInt8]) -> [Frame] { ClientLink.frames(in: bytes) }
}

extension SimulatedCluster {
    /// The time of the next event; nil if nothing will happen.
    package var nextEventAt: Instant? { queue.nextDue }
}
