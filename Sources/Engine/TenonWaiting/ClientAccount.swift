package import TenonCore
package import TenonWire

/// The memory that the requests of one client connection take, and the principal behind them.
///
/// This type is a class, so that a waiting request reaches its account without a look-up.
package final class ClientAccount {
    package let id: ConnectionID
    package let caller: Caller
    package let meter: RequestMeter
    private let memory: ClientMemory
    private var use = Use()

    /// The figures are one value, because each access to a property of a class has a check.
    private struct Use {
        /// The number of requests without an answer, and their bytes.
        var waiting = 0
        var requestBytes = 0
        /// Bytes of the blocks that are loaded for reads, and of their undelivered answers.
        var loadingBytes = 0
        /// Bytes of answers that have not left the node.
        var unsentBytes = 0
        var isOpen = true

        var answerBytes: Int { unsentBytes + loadingBytes }
    }

    /// Opens the account of a new connection.
    package init(
        id: ConnectionID, as credential: Credential, memory: ClientMemory, meter: RequestMeter
    ) {
        self.id = id
        caller = Caller(credential)
        self.memory = memory
        self.meter = meter
    }

    /// The number of requests without an answer.
    package var waiting: Int { use.waiting }
    /// Whether the client is connected. Answers to a closed connection are dropped.
    package var isOpen: Bool { use.isOpen }

    // MARK: Requests

    /// Whether the memory for waiting requests has space for another request of `bytes`.
    package func admitsRequest(of bytes: Int) -> Bool {
        memory.admitsRequest(of: bytes, beside: use.requestBytes)
    }

    /// Adds `count` requests, which count `bytes` until they are answered. Returns their waiter.
    package func began(_ request: RequestID, count: Int = 1, bytes: Int, now: Instant)
        -> RequestWaiter
    {
        add(requests: count, bytes: bytes, loading: 0)
        return RequestWaiter(
            client: self, request: request, requestBytes: Int32(clamping: bytes), arrivedAt: now)
    }

    /// Removes requests that have got their answer.
    package func ended(_ waiter: RequestWaiter) {
        add(
            requests: -waiter.count, bytes: -Int(waiter.requestBytes),
            loading: -Int(waiter.loadingBytes))
    }

    private func add(requests: Int, bytes: Int, loading: Int) {
        var new = use
        new.waiting += requests
        new.requestBytes += bytes
        new.loadingBytes += loading
        use = new
        precondition(new.waiting >= 0, "connection \(id) got an answer that nobody waits for")

        // A closed account has returned all its memory.
        guard new.isOpen else { return }
        precondition(
            new.loadingBytes >= 0 && (new.waiting > 0 || new.requestBytes + new.loadingBytes == 0),
            "connection \(id) has \(new.waiting) requests with \(new.requestBytes) B, and "
                + "\(new.loadingBytes) B for their answers")
        memory.add(requests: requests, bytes: bytes, answerBytes: loading)
    }

    // MARK: Answers

    /// Whether the client may get another answer of unknown size.
    package var takesAnswers: Bool { takesAnswer(own: 0) }

    /// Whether `waiter` may get an answer of unknown size. The blocks that are already loaded for
    /// this answer do not count.
    package func takesAnswer(to waiter: RequestWaiter) -> Bool {
        takesAnswer(own: Int(waiter.loadingBytes))
    }

    private func takesAnswer(own: Int) -> Bool {
        let use = use
        return use.isOpen && memory.admitsAnswer(beside: use.answerBytes, own: own)
    }

    /// Raises the count of the memory that is loaded to answer `waiter` to `bytes`.
    package func countLoading(upTo bytes: Int, for waiter: inout RequestWaiter) {
        precondition(isOpen, "\(bytes) B of blocks are loaded for the closed connection \(id)")
        let count = max(0, Int32(clamping: bytes) - waiter.loadingBytes)
        waiter.loadingBytes += count
        add(requests: 0, bytes: 0, loading: Int(count))
    }

    /// Frees the memory that is counted for the answer to `waiter`.
    package func uncountLoading(for waiter: inout RequestWaiter) {
        add(requests: 0, bytes: 0, loading: -Int(exchange(&waiter.loadingBytes, with: 0)))
    }

    /// Counts a change in the bytes of answers that have not left the node.
    package func addUnsent(_ bytes: Int) {
        use.unsentBytes += bytes
        memory.add(requests: 0, bytes: 0, answerBytes: bytes)
    }

    /// Returns all memory, because the connection has ended.
    package func close() {
        precondition(isOpen, "connection \(id) was closed twice")
        memory.add(requests: -use.waiting, bytes: -use.requestBytes, answerBytes: -use.answerBytes)
        use.isOpen = false
    }
}
