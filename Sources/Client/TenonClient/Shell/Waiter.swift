internal import TenonCore

/// The task or the ``VoteCollector`` that waits for a call.
///
/// A checked continuation would cost an allocation and a lock for each call, so this type uses an
/// unsafe continuation. Each waiter is resumed exactly once:
/// - If ``Inbox`` refuses the call, the waiter is resumed immediately and not stored.
/// - Otherwise, ``WaitingTasks`` stores the waiter in the slot of the call, and removes the waiter
///   before it resumes the task.
@safe struct Waiter: Sendable {
    @unsafe private enum Receiver: Sendable {
        case task(UnsafeContinuation<CallResult, Never>)
        /// Retained until the result, so that copies of a waiter count no references.
        case collector(Unmanaged<VoteCollector>, TabletID)
    }

    private let receiver: Receiver

    init(_ continuation: UnsafeContinuation<CallResult, Never>) {
        unsafe receiver = unsafe .task(continuation)
    }

    init(_ collector: VoteCollector, voter: TabletID) {
        unsafe receiver = unsafe .collector(.passRetained(collector), voter)
    }

    /// Resumes the task on its own executor, or passes the result to the collector.
    func resume(_ result: consuming CallResult) {
        switch unsafe receiver {
        case .task(let continuation): unsafe continuation.resume(returning: result)
        case .collector(let collector, let voter):
            unsafe collector.takeRetainedValue().take(result, from: voter)
        }
    }
}
