internal import CTenon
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

    /// Begins to load the task into the processor's cache.
    ///
    /// Each task has memory of its own, which another processor has written last. If many tasks
    /// are resumed, their loads can overlap.
    func prefetchTask() {
        guard let task = unsafe task else { return }
        unsafe Waiter.prefetch(Waiter.taskBytes, from: task)
    }

    /// Begins to load the frame that takes the result. It should follow ``prefetchTask()``.
    func prefetchFrame() {
        if let frame = unsafe frame { unsafe Waiter.prefetch(Waiter.frameBytes, from: frame) }
    }

    /// Begins to load the frames to which the resumed task returns. Only that task may call this.
    func prefetchCallers() {
        guard let frame = unsafe frame else { return }
        unsafe Waiter.prefetch(Waiter.callerBytes, from: frame - Waiter.callerBytes)
    }

    /// Sizes in Swift's runtime, and the place at which a task points to its frame. Other values
    /// would only waste the loads.
    private static var taskBytes: Int { 256 }
    private static var frameBytes: Int { 256 }
    private static var callerBytes: Int { 768 }
    private static var frameOffset: Int { 64 }

    private var task: UnsafeRawPointer? {
        guard case .task(let continuation) = unsafe receiver else { return nil }
        return unsafe unsafeBitCast(continuation, to: UnsafeRawPointer.self)
    }

    private var frame: UnsafeRawPointer? {
        unsafe task?.load(fromByteOffset: Waiter.frameOffset, as: UnsafeRawPointer?.self)
    }

    private static func prefetch(_ bytes: Int, from start: UnsafeRawPointer) {
        for offset in stride(from: 0, to: bytes, by: 64) { unsafe ctenon_prefetch(start + offset) }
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
