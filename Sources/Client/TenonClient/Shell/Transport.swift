internal import NIOCore
package import TenonDispatch

/// A node in the process of the client. It needs neither a socket nor TLS.
package protocol LocalNode: Sendable {
    /// Returns a connection if this node has the address, and takes clients; otherwise nil.
    func connect(to address: HostAndPort, for receiver: TransportReceiver)
        -> (any TransportConnection)?
}

/// A connection to a ``LocalNode``, or in a ``SimulatedWorld``.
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
    ///
    /// - Parameter taken: runs on the client's event loop, when the bytes no longer wait.
    package func received(_ bytes: [UInt8], taken: (@Sendable () -> Void)? = nil) {
        loop.eventLoop.execute {
            taken?()
            loop.received(bytes, on: link, incarnation: incarnation)
            loop.turnEnded()
        }
    }

    /// Reports that the connection has ended, or could not be opened.
    package func closed(_ problem: String) {
        loop.eventLoop.execute { loop.disconnected(link, incarnation: incarnation, problem) }
    }
}
