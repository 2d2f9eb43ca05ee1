import SwiftProtobuf
import TenonCore

/// A call or a watch stream that the gateway sends to its own executor, on behalf of a client.
///
/// The call ends when this object is freed.
final class InnerCall {
    private typealias Answers = AsyncThrowingStream<any Message, any Error>

    /// The executor's end. If the executor drops it, the reader gets `leader changed`.
    private final class Caller: EtcdCaller {
        let answers: Answers.Continuation
        /// The number of unread answers; nil after the end of the call.
        let unread: Locked<Int?>

        init(_ answers: Answers.Continuation, _ unread: Locked<Int?>) {
            (self.answers, self.unread) = (answers, unread)
        }

        deinit { answers.finish() }

        var isGone: Bool { unread.withLock { $0 == nil } }
        var isCongested: Bool { unread.withLock { $0 ?? .max } >= InnerCall.unreadMax }

        func send(_ message: any Message) {
            unread.withLock { $0 = $0.map { $0 + 1 } }
            answers.yield(message)
        }

        func fail(_ error: EtcdError) { answers.finish(throwing: error) }
    }

    /// The unread answers at which a watch pauses.
    private static let unreadMax = 4

    private let service: EtcdService
    private let unread = Locked<Int?>(0)
    private var answers: Answers.AsyncIterator

    /// Submits the requests at once, so calls run in the order of their creation.
    init(_ requests: [EtcdRequest], to service: EtcdService, _ permit: Permit) throws(EtcdError) {
        let (stream, continuation) = Answers.makeStream()
        (self.service, answers) = (service, stream.makeAsyncIterator())
        let caller = Caller(continuation, unread)
        for request in requests { try service.submit(request, byteCount: 0, from: caller, permit) }
    }

    deinit { unread.withLock { $0 = nil } }

    /// Waits for the next answer, or for the cancellation of the task.
    func next<Response: Message>() async throws -> Response {
        guard let response = try await answers.next(isolation: #isolation) as? Response else {
            throw EtcdError.leaderChanged
        }
        let before = unread.withLock { exchange(&$0, with: $0.map { $0 - 1 }) }
        if before == Self.unreadMax { service.wake() }
        return response
    }
}

/// The caller of a request whose answer nobody needs.
final class DeafCaller: EtcdCaller {
    var isGone: Bool { false }
    var isCongested: Bool { false }

    func send(_ message: any Message) {}
    func fail(_ error: EtcdError) {}
}
