package import TenonDispatch
internal import NIOCore

/// Carries the bytes of a client in place of sockets. TenonMemory leads them to nodes in memory.
package protocol Transport: Sendable {
    /// Begins to connect, and reports all further events of the connection to `receiver`.
    func connect(to endpoint: HostAndPort, for receiver: TransportReceiver)
        -> any TransportConnection
}

/// A connection of a ``Transport``.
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
