import NIOCore
import SwiftProtobuf
import Synchronization
import TenonCore
import TenonEtcd

/// One call or stream. It encodes each answer on the thread that has prepared the answer.
final class Exchange: EtcdCaller {
    /// The bytes before each message of gRPC: compressed 1 · length 4.
    static let prefixBytes = 5
    /// The unsent bytes at which a stream gets no further events.
    private static let congestionBytes = 1 << 20
    /// The memory of a waiting write besides its bytes.
    private static let overheadBytes = 512
    /// The memory of a task besides its request.
    private static let taskBytes = 8 << 10
    /// The time for which a task waits for a client that reads nothing.
    private static let stallMax = Duration.seconds(60)
    private static let noOutcome = -1

    /// The task of a call with several steps.
    private final class Work: Sendable {
        let task: Task<Void, Never>

        init(_ task: Task<Void, Never>) { self.task = task }
    }

    let method: EtcdMethod
    /// The stream of HTTP/2; nil in HTTP/1.1.
    let stream: Int?
    let isJSON: Bool
    /// The service token; empty for none.
    let token: String
    /// The host and port that the client has dialled.
    let authority: String
    let deadline: NIODeadline?
    let service: EtcdService
    private let line: ClientLine
    private let metrics: CallMetrics
    private let start: NIODeadline
    private let unsentBytes = Atomic(0)
    /// The status with which the call has ended.
    private let outcome = Atomic(Exchange.noOutcome)
    private let wasRefused = Atomic(false)
    private let work = AtomicLazyReference<Work>()

    init(_ method: EtcdMethod, _ head: CallHead, stream: Int?, at reception: Reception)
        throws(EtcdError)
    {
        start = .now()
        deadline = try head.deadline(after: start)
        (self.method, self.stream) = (method, stream)
        (isJSON, token, authority) = (!head.isGRPC, head.token, head.authority)
        (line, service, metrics) = (reception.line, reception.service, reception.router.metrics)
        metrics.began(method)
    }

    /// Whether the gateway has ended the call, so that the client should repeat it.
    var isInterrupted: Bool {
        line.isClosing || outcome.load(ordering: .relaxed) == EtcdError.Code.unavailable.rawValue
    }

    /// Whether the call has failed without any effect, because it came after the executor's end.
    var isRefused: Bool { wasRefused.load(ordering: .relaxed) }

    var isGone: Bool { outcome.load(ordering: .relaxed) != Self.noOutcome || line.isClosing }
    var isCongested: Bool { isGone || unsentBytes.load(ordering: .relaxed) >= Self.congestionBytes }

    func send(_ message: any Message) {
        guard !isGone else { return }
        do {
            let bytes = isJSON ? try json(of: message) : try frame(of: message)
            metrics.sentBytes.add(bytes.readableBytes, ordering: .relaxed)
            line.hold(bytes.readableBytes + Self.overheadBytes)
            unsentBytes.add(bytes.readableBytes + Self.overheadBytes, ordering: .relaxed)
            line.post((self, .success(bytes)))
        } catch {
            fail(EtcdError(.internal, "grpc: error while marshaling: \(error)"))
        }
    }

    /// Sends a message of a stream at the client's pace.
    func sendPatiently(_ message: any Message) async throws {
        let start = ContinuousClock.now
        while isCongested {
            let waited = ContinuousClock.now - start
            guard waited < Self.stallMax else { throw EtcdError.timedOut }
            try await Task.sleep(for: .milliseconds(1) + waited / 8)
        }
        send(message)
    }

    func fail(_ error: EtcdError) { if conclude(error.code) { line.post((self, .failure(error))) } }

    /// Fails a request that the stopped executor has not taken.
    func refuse() {
        // The earlier requests of a stream may have run.
        wasRefused.store(!method.hasManyRequests, ordering: .relaxed)
        fail(.leaderChanged)
    }

    /// Ends a stream after its last message.
    func finish() { fail(EtcdError(.ok, "")) }

    /// Notes on the event loop that the call takes no further answer, and cancels its task.
    func end(isComplete: Bool = false) {
        _ = conclude(isComplete ? .ok : line.isClosing ? .unavailable : .cancelled)
        work.load()?.task.cancel()
    }

    /// Begins the task of the call, on the event loop. `bytes` is the size of its request.
    func run(holding bytes: Int, _ body: @escaping @Sendable () async throws -> Void) {
        guard !isGone else { return }
        line.hold(bytes + Self.taskBytes)
        let task = Task {
            defer { line.hold(-bytes - Self.taskBytes) }
            do { try await body() } catch { fail(EtcdError(reporting: error)) }
        }
        _ = work.storeIfNil(Work(task))
    }

    /// Notes that an answer of `count` bytes was sent or dropped.
    func release(_ count: Int) {
        line.hold(-count - Self.overheadBytes)
        let (old, new) = unsentBytes.subtract(count + Self.overheadBytes, ordering: .relaxed)
        if old >= Self.congestionBytes, new < Self.congestionBytes { service.wake() }
    }

    /// Counts the end of the call. Returns false if it has ended before.
    private func conclude(_ code: EtcdError.Code) -> Bool {
        let (isFirst, _) = outcome.compareExchange(
            expected: Self.noOutcome, desired: code.rawValue, ordering: .relaxed)
        guard isFirst else { return false }
        let time = UInt64(clamping: (NIODeadline.now() - start).nanoseconds)
        metrics.ended(method, code, after: TimeSpan(nanoseconds: time))
        return true
    }

    private func frame(of message: any Message) throws -> ByteBuffer {
        let bytes: [UInt8] = try message.serializedBytes(partial: true)
        var frame = ByteBufferAllocator().buffer(capacity: Self.prefixBytes + bytes.count)
        frame.writeMultipleIntegers(UInt8(0), UInt32(bytes.count))
        frame.writeBytes(bytes)
        return frame
    }

    private func json(of message: any Message) throws -> ByteBuffer {
        var options = JSONEncodingOptions()
        options.preserveProtoFieldNames = true
        var text = ByteBuffer(string: method.isStream ? "{\"result\":" : "")
        text.writeBytes(try message.jsonUTF8Bytes(options: options) as [UInt8])
        if method.isStream { text.writeString("}\n") }
        return text
    }
}
