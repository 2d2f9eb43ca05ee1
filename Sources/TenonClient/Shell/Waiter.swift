/// The task that waits for a call.
///
/// A checked continuation would cost an allocation and a lock for each call, so this type uses an
/// unsafe continuation. Each waiter is resumed exactly once:
/// - If ``Inbox`` refuses the call, the waiter is resumed immediately and not stored.
/// - Otherwise, ``WaitingTasks`` stores the waiter in the slot of the call, and removes the waiter
///   before it resumes the task.
@safe struct Waiter: Sendable {
    private let continuation: UnsafeContinuation<CallResult, Never>

    init(_ continuation: UnsafeContinuation<CallResult, Never>) {
        unsafe self.continuation = unsafe continuation
    }

    /// Resumes the task on its own executor.
    func resume(_ result: consuming CallResult) { unsafe continuation.resume(returning: result) }
}
