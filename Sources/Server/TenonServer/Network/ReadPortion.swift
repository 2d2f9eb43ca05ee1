internal import NIOCore

/// The bytes that a client's socket may deliver before the event loop serves other sockets.
///
/// Large reads suit large values. But megabytes of small requests from each of many clients would
/// keep the heartbeats waiting, even if the node refuses them all (Rule Q1).
struct ReadPortion {
    /// The buffers of a socket with the large portion, which is four reads.
    static let largeReads = AdaptiveRecvByteBufferAllocator(
        minimum: 4_096, initial: 4_096, maximum: 1 << 20)
    private static let smallReads = AdaptiveRecvByteBufferAllocator(
        minimum: 4_096, initial: 64 << 10, maximum: 64 << 10)
    /// The frames of a portion from which the next portions are small, and below which large again.
    private static let manyFrames = 512
    private static let fewFrames = 32
    /// The size of a portion from which more input may wait in the socket.
    private static let manyBytes = 32 << 10

    private var frames = 0
    private var bytes = 0
    private var isSmall = false
    /// Whether the last portion was short. After a long one, a pause would only build a backlog.
    private(set) var allowsPause = true

    mutating func count(frames: Int, bytes: Int) {
        self.frames += frames
        self.bytes += bytes
    }

    /// Ends a portion, and sets the size of the next one.
    mutating func end(on channel: @autoclosure () -> any Channel) {
        defer { (frames, bytes) = (0, 0) }
        allowsPause = bytes < Self.manyBytes
        guard isSmall ? frames < Self.fewFrames : frames >= Self.manyFrames else { return }
        isSmall.toggle()
        // These calls fail only on a closed channel.
        let options = channel().syncOptions
        try? options?.setOption(.maxMessagesPerRead, value: UInt(isSmall ? 1 : 4))
        try? options?.setOption(.recvAllocator, value: isSmall ? Self.smallReads : Self.largeReads)
    }
}
