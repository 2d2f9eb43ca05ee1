internal import Glibc
internal import NIOCore

extension Channel {
    /// The written bytes that the other host has not confirmed; nil for a closed channel. The
    /// caller is on the channel's event loop.
    var unconfirmedBytes: Int? {
        var inKernel: CInt = 0
        let result = try? pipeline.syncOperations.withUnsafeTransportIfAvailable(
            of: NIOBSDSocket.Handle.self
        ) { unsafe ioctl($0, UInt(TIOCOUTQ), &inKernel) }
        guard result == 0, let buffered = try? syncOptions?.getOption(.bufferedWritableBytes)
        else { return nil }
        return Int(inKernel) + buffered
    }
}
