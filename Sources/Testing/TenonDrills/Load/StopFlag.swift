import Synchronization

/// Tells running tasks to end.
package final class StopFlag: Sendable {
    private let flag = Atomic(false)

    package init() {}

    package var isSet: Bool { flag.load(ordering: .relaxed) }

    package func set() { flag.store(true, ordering: .relaxed) }

    /// Runs `body` beside `work`, then sets the flag of `work`, and waits for its end.
    ///
    /// A cancellation does not reach `work`, so a load also runs while `body` cleans up. If both
    /// fail, the error of `body` is the cause.
    ///
    /// - Parameter cancelling: whether the end of `body` also cancels `work`.
    package static func running<Value>(
        _ work: @escaping @Sendable (StopFlag) async throws -> Void, cancelling: Bool = false,
        around body: () async throws -> Value
    ) async throws -> Value {
        let flag = StopFlag()
        let task = Task { try await work(flag) }
        let result: Result<Value, any Error>
        do { result = .success(try await body()) } catch { result = .failure(error) }
        flag.set()
        if cancelling { task.cancel() }
        let ending = await task.result
        let value = try result.get()
        try ending.get()
        return value
    }
}
