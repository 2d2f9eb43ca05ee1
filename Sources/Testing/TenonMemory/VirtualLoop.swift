internal import Dispatch
internal import NIOCore
internal import Synchronization
internal import TenonCore

/// An event loop with a virtual clock. It runs its work in order, on the thread of a real loop.
///
/// Work takes no time. The clock moves in three ways:
/// - The owner calls ``advance(by:)``.
/// - The loop has no work. Then the clock moves in steps that keep pace with real time, until there
///   is work. The timers alone decide the length of a step, so a slow machine changes no result.
/// - Work arrives from another thread, for example at the end of `Task.sleep`. Then the clock first
///   catches up with the real time that the loop has waited. No seed can repeat such a run anyway.
///
/// `@unchecked Sendable`: only code on `thread` accesses the variables.
final class VirtualLoop: EventLoop, @unchecked Sendable {
    private struct Timer {
        let number: Int
        let deadline: NIODeadline
        /// Whether the timer ends the pause of a task, for example before it renews a lease.
        let wakesTask: Bool
        let work: @Sendable () -> Void
    }

    /// The longest step of the clock while the loop has no work.
    private static let stepMax = TimeAmount.milliseconds(10)
    /// The number of pieces of work after which a busy loop takes a step too. Otherwise a task that
    /// only yields would stop the clock.
    private static let workPerStep = 10_000

    /// The real event loop.
    let thread: any EventLoop
    /// Called whenever the clock has moved, before the timers that are due.
    var timePassed: ((TimeSpan) -> Void)?

    /// The clock, in nanoseconds. It does not begin at zero, which the client reads as "long ago".
    private let clock = Atomic(TimeSpan.seconds(86_400).nanoseconds)
    private let unfinishedWork = Atomic(0)
    private let lastTimerNumber = Atomic(0)
    /// In the order of their deadlines, and then of their arrival.
    private var timers: [Timer] = []
    private var isRunning = false
    private var workSinceStep = 0
    /// The real time since which the loop waits for its next step; nil if it does not wait.
    private var idleSince: NIODeadline?
    /// The real time that the loop has waited, and that the clock has not yet followed.
    private var lag = TimeAmount.zero

    init(on thread: any EventLoop) { self.thread = thread }

    // MARK: Called on any thread

    var now: NIODeadline { .uptimeNanoseconds(clock.load(ordering: .relaxed)) }

    var inEventLoop: Bool { thread.inEventLoop }

    func execute(_ work: @escaping @Sendable () -> Void) {
        unfinishedWork.add(1, ordering: .relaxed)
        let isFromOutside = !inEventLoop
        thread.execute {
            self.endIdleness()
            if isFromOutside { self.catchUp() }
            work()
            self.workEnded()
        }
    }

    func scheduleTask<Value>(in delay: TimeAmount, _ work: @escaping @Sendable () throws -> Value)
        -> Scheduled<Value>
    {
        scheduleTask(deadline: now + delay, work)
    }

    func scheduleTask<Value>(deadline: NIODeadline, _ work: @escaping @Sendable () throws -> Value)
        -> Scheduled<Value>
    {
        startTimer(at: deadline, wakesTask: false, work)
    }

    /// Runs `work` when the clock has reached `deadline`.
    func startTimer<Value>(
        at deadline: NIODeadline, wakesTask: Bool,
        _ work: @escaping @Sendable () throws -> Value
    ) -> Scheduled<Value> {
        let promise = makePromise(of: Value.self)
        let number = lastTimerNumber.add(1, ordering: .relaxed).newValue
        let timer = Timer(number: number, deadline: deadline, wakesTask: wakesTask) {
            promise.assumeIsolated().completeWith(Result(catching: work))
        }
        execute { [self] in
            let index = timers.firstIndex { $0.deadline > deadline } ?? timers.count
            timers.insert(timer, at: index)
        }
        return Scheduled(promise: promise) {
            self.execute { self.timers.removeAll { $0.number == number } }
        }
    }

    /// Starts or stops the steps of the clock.
    func setRunning(_ isRunning: Bool) { execute { self.isRunning = isRunning } }

    /// Refuses to end, because the thread serves later clients.
    func shutdownGracefully(
        queue: DispatchQueue, _ callback: @escaping @Sendable ((any Error)?) -> Void
    ) {
        queue.async { callback(EventLoopError.unsupportedOperation) }
    }

    // MARK: Called on the loop

    /// Moves the clock, and queues the work of the timers that are due.
    func advance(by span: TimeSpan) {
        clock.add(span.nanoseconds, ordering: .relaxed)
        workSinceStep = 0
        timePassed?(span)
        let due = timers.prefix { $0.deadline <= now }
        for timer in due { execute(timer.work) }
        timers.removeFirst(due.count)
    }

    /// Whether the clock moves by itself. The pause of a task also ends after the test.
    private var isMoving: Bool { isRunning || timers.contains(where: \.wakesTask) }

    /// The length of the next step, which passes no timer.
    private var nextStep: TimeAmount {
        guard let first = timers.first else { return Self.stepMax }
        return min(max(first.deadline - now, .zero), Self.stepMax)
    }

    private func workEnded() {
        workSinceStep += 1
        if workSinceStep >= Self.workPerStep { takeStep() }
        // Any thread can add work meanwhile. The end of that work leads here again.
        let isIdle = unfinishedWork.subtract(1, ordering: .relaxed).newValue == 0
        guard isIdle, isMoving else { return }
        let start = NIODeadline.now()
        idleSince = start
        thread.scheduleTask(in: max(nextStep - lag, .zero)) {
            guard self.idleSince == start else { return }
            self.lag -= self.nextStep
            self.takeStep()
            self.endIdleness()
            // The end of this work leads to the next step.
            self.execute {}
        }
    }

    private func takeStep() {
        workSinceStep = 0
        if isMoving { advance(by: TimeSpan(nanoseconds: UInt64(nextStep.nanoseconds))) }
    }

    private func endIdleness() {
        if let idleSince { lag += NIODeadline.now() - idleSince }
        idleSince = nil
    }

    /// Moves the clock by its lag, but past no pause of a task, so that no lease misses a renewal.
    private func catchUp() {
        let nextWake = timers.first(where: \.wakesTask)
        let span = min(lag, nextWake.map { $0.deadline - now } ?? lag)
        guard isMoving, span > .zero else { return }
        lag -= span
        advance(by: TimeSpan(nanoseconds: UInt64(span.nanoseconds)))
    }
}
