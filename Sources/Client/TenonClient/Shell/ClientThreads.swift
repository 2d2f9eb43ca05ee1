package import NIOCore
internal import NIOPosix
internal import TenonCore

/// The threads of all clients in this process. Each thread runs an event loop for one client.
///
/// An event loop never stops, because tasks can reach it after the shutdown of its client
/// (Docs/Design/Client.md). The next client reuses the loop. So the number of threads is the
/// largest number of clients that were open at the same time.
package enum ClientThreads {
    private static let idle = Locked<[any EventLoop]>([])

    /// Returns an event loop that no open client uses.
    package static func borrow() -> any EventLoop {
        idle.withLock { $0.popLast() } ?? MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
    }

    /// Takes back the event loop of a client that has shut down.
    package static func giveBack(_ loop: any EventLoop) { idle.withLock { $0.append(loop) } }
}
