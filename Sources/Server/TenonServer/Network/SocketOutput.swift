internal import Glibc
internal import NIOCore

/// Writes the final bytes of a connection, in order.
///
/// While the channel holds no output, bytes go straight to the kernel. For a short message, the
/// channel's queue and promise would cost half as much as the system call. The channel gets the
/// bytes that the kernel does not take, and all later bytes until its queue is empty again.
///
/// Other code may write to the channel only before the first write, or to close the connection.
/// Only the channel's event loop may use this object.
final class SocketOutput {
    private let outlet: ChannelHandlerContext
    private let failed: (IOError) -> Void
    /// Nil until the first write has left, because a handshake may wait in the channel before it.
    private var socket: (any NIOTransportAccessibleChannelCore<NIOBSDSocket.Handle>)?
    /// The writes that the channel has not completed.
    private var queuedWrites = 0
    /// The error of a direct write. The kernel names the cause only once, and then says `EPIPE`.
    private var cause: IOError?

    /// - Parameters:
    ///   - outlet: a place in the pipeline after which no handler changes the bytes.
    ///   - failed: gets the error of a write, before the channel becomes inactive.
    init(to outlet: ChannelHandlerContext, failed: @escaping (IOError) -> Void) {
        (self.outlet, self.failed) = (outlet, failed)
    }

    /// Writes `bytes` without waiting. An error closes the channel.
    func write(_ bytes: ByteBuffer) {
        let sent = queuedWrites == 0 ? sendDirectly(bytes) : 0
        guard sent < bytes.readableBytes else { return }
        var rest = bytes
        rest.moveReaderIndex(forwardBy: sent)
        queuedWrites += 1
        let promise = outlet.eventLoop.makePromise(of: Void.self)
        promise.futureResult.assumeIsolated().whenComplete { self.completed($0) }
        outlet.writeAndFlush(NIOAny(rest), promise: promise)
    }

    /// Returns the number of bytes that the kernel has taken.
    private func sendDirectly(_ bytes: ByteBuffer) -> Int {
        // Only a closed channel throws, and its queue then refuses the bytes.
        let sent = try? socket?.withUnsafeTransport { descriptor -> Int in
            let flags = Int32(MSG_DONTWAIT | MSG_NOSIGNAL)
            let (count, number) = unsafe bytes.withUnsafeReadableBytes {
                unsafe (send(descriptor, $0.baseAddress, $0.count, flags), errno)
            }
            if count < 0, number != EAGAIN { cause = IOError(errnoCode: number, reason: "send") }
            return max(0, count)
        }
        return sent ?? 0
    }

    private func completed(_ result: Result<Void, any Error>) {
        switch result {
        case .success:
            queuedWrites -= 1
            cause = nil
            guard socket == nil else { return }
            socket =
                outlet.channel._channelCore
                as? any NIOTransportAccessibleChannelCore<NIOBSDSocket.Handle>
        case .failure(let error):
            // The write stays counted, so no later bytes can pass the gap.
            if let error = cause ?? error as? IOError { failed(error) }
        }
    }
}
