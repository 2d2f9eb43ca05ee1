import TenonCore
package import TenonNodeSettings

/// The memory of all client connections of a node: requests without an answer, and answers that
/// clients have not read.
///
/// While a connection is above its bound, its reads wait until the client has read other answers.
/// When half of ``answerBytesMax`` is used, the bound of each connection falls to
/// ``crowdedAnswerBytesMax``. So slow clients leave memory to other clients.
package final class ClientMemory {
    /// Bounds in bytes, from ``NodeConfiguration``.
    private let answerBytesOfConnectionMax: Int
    private let answerBytesMax: Int
    private let requestBytesOfConnectionMax: Int
    private let requestBytesMax: Int
    /// The bound of each connection in bytes, while at least half of ``answerBytesMax`` is used.
    private let crowdedAnswerBytesMax: Int

    private var sums = (requests: 0, requestBytes: 0, answerBytes: 0)

    /// Bytes of answers that clients have not read, and of blocks that are loaded for reads.
    package var answerBytes: Int { sums.answerBytes }
    /// Bytes of requests without an answer.
    package var requestBytes: Int { sums.requestBytes }
    /// The number of requests without an answer.
    package var requestCount: Int { sums.requests }

    package init(_ configuration: NodeConfiguration) {
        answerBytesOfConnectionMax = configuration.answerBytesPerConnectionMax
        answerBytesMax = configuration.answerBytesMax
        requestBytesOfConnectionMax = configuration.requestBytesPerConnectionMax
        requestBytesMax = configuration.requestBytesMax
        crowdedAnswerBytesMax = configuration.answerBytesPerConnectionMax / 16
    }

    /// Counts a change of one account.
    func add(requests: Int, bytes: Int, answerBytes: Int) {
        var new = sums
        new.requests += requests
        new.requestBytes += bytes
        new.answerBytes += answerBytes
        precondition(
            new.requestBytes >= 0 && new.answerBytes >= 0,
            "\(new.requestBytes) B of waiting requests, and \(new.answerBytes) B of unread answers")
        sums = new
    }

    /// Whether a connection with `bytes` of unread answers may get another answer.
    ///
    /// - Parameter own: the part of `bytes` that is loaded for this answer. It does not count,
    ///   because a read that is larger than a bound would otherwise wait for itself.
    func admitsAnswer(beside bytes: Int, own: Int = 0) -> Bool {
        if isPlanted(.answersUnbounded) { return true }
        let others = answerBytes - (isPlanted(.countedReadDropsBlocks) ? 0 : own)
        let bound = others * 2 < answerBytesMax ? answerBytesOfConnectionMax : crowdedAnswerBytesMax
        return bytes - own < bound && others < answerBytesMax
    }

    /// The size up to which the only request of a connection is always accepted, in bytes. So even
    /// an overloaded node reports its status.
    private static let smallRequestBytes = 4_096

    /// Whether a connection with `bytes` of waiting requests may add a request of `count` bytes.
    func admitsRequest(of count: Int, beside bytes: Int) -> Bool {
        if bytes == 0, count <= ClientMemory.smallRequestBytes { return true }
        return requestBytes + count <= requestBytesMax
            && (bytes == 0 || bytes + count <= requestBytesOfConnectionMax)
    }

    /// Whether the answers of all clients together have reached their bound.
    package var isFull: Bool { answerBytes >= answerBytesMax }
}
