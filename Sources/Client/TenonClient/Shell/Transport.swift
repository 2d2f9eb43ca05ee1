internal import NIOCore

/// A connection of a ``SimulatedWorld``.
package protocol TransportConnection: Sendable {
    /// Sends bytes after all earlier bytes.
    func send(_ bytes: [UInt8])
    /// Ends the connection.
    func close()
}

/// Passes the events of a ``TransportConnection`` to the client, in order and from any thread.
package struct TransportReceiver: Sendable {
    let loop: ClientLoop
    let link: Int
    let incarnation: Int

    /// Reports that the connection is open.
    package func opened() { loop.eventLoop.execute { loop.opened(link, incarnation: incarnation) } }

    /// Reports bytes of the node.
    package func received(_ bytes: [UInt8]) {
        loop.eventLoop.execute {
            loop.received(bytes, on: link, incarnation: incarnation)
            loop.turnEnded()
        }
    }

    /// Reports that the connection has ended, or could not be opened.
    package func closed(_ problem: String) {
        loop.eventLoop.execute { loop.disconnected(link, incarnation: incarnation, problem) }
    }
}
