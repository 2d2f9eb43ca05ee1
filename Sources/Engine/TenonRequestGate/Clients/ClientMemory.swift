import TenonCore
import TenonNodeBase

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

    /// Bytes of answers that clients have not read, and of blocks that are loaded for reads.
    package internal(set) var answerBytes = 0 {
        didSet { precondition(answerBytes >= 0, "\(answerBytes) B of unread answers") }
    }
    /// Bytes of requests without an answer.
    package internal(set) var requestBytes = 0 {
        didSet { precondition(requestBytes >= 0, "\(requestBytes) B of waiting requests") }
    }
    /// The number of requests without an answer.
    package internal(set) var requestCount = 0
    /// Connections with held reads, in the order of their first held reads.
    private var holding: [ClientConnection] = []

    init(_ configuration: NodeConfiguration) {
        answerBytesOfConnectionMax = configuration.answerBytesPerConnectionMax
        answerBytesMax = configuration.answerBytesMax
        requestBytesOfConnectionMax = configuration.requestBytesPerConnectionMax
        requestBytesMax = configuration.requestBytesMax
        crowdedAnswerBytesMax = configuration.answerBytesPerConnectionMax / 16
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
    var isFull: Bool { answerBytes >= answerBytesMax }

    /// Adds a connection that now has held reads.
    func add(holding client: ClientConnection) {
        #if INVARIANT_CHECKS || DEBUG
            precondition(
                !holding.contains { $0 === client },
                "connection \(client.id) is listed twice for its held reads")
        #endif
        holding.append(client)
    }

    /// Whether a held read can be served now.
    ///
    /// - Complexity: O(connections with held reads). At most ``answerBytesMax`` /
    ///   ``crowdedAnswerBytesMax`` of these connections are above their own bound.
    package var canServeHeldReads: Bool { holding.contains { $0.takesAnswers } && !isFull }

    /// Removes and returns the next held reads that can be served now, a few of each connection.
    package func takeHeldReads() -> [HeldRead] {
        guard !holding.isEmpty, !isFull else { return [] }
        var taken: [HeldRead] = []
        holding.removeAll { client in
            if client.takesAnswers { taken += client.takeHeldReads() }
            return !client.holdsReads
        }
        return taken
    }
}
