import TenonClient
package import TenonCore

/// The load of any drill: clients that repeat a call. A drill supplies only the call and its pace.
///
///     let writers = DrillLoad.closed(clients: 8, seed: seed, pace: .every(.milliseconds(20))) {
///         await client.put(key($0.serial), $0.random.value(words: 12))
///     }
///     try await (writers + readers).run { try await injectFault() }
///
/// A call notes its result in a ``DrillJournal``. An error that it throws ends the whole load.
package struct DrillLoad: Sendable {
    /// The circumstances of one call.
    package struct Turn: Sendable {
        /// The index of the client.
        package let client: Int
        /// The number of the client's earlier calls.
        package var number = 0
        /// A number that no other call of these clients has. The clients take the numbers in turn.
        package var serial: Int { number * clientCount + client }
        /// The time at which the call should start. Its latency counts from this time.
        package var due = DrillClock.now
        /// The source of all random choices of the call.
        package var random: SeededGenerator
        fileprivate let clientCount: Int
    }

    /// The pause of a client between the answer to a call and its next call.
    package struct Pace: Sendable {
        fileprivate let pause: @Sendable (Duration, inout SeededGenerator) -> Duration

        /// - Parameter pause: gets the duration of the last call.
        package init(_ pause: @escaping @Sendable (Duration, inout SeededGenerator) -> Duration) {
            self.pause = pause
        }

        /// Returns a pace with a fixed pause.
        package static func pausing(_ pause: Duration) -> Pace { Pace { _, _ in pause } }

        /// Returns a pace with a fixed time between the starts of two calls, unless a call is late.
        package static func every(_ interval: Duration) -> Pace {
            Pace { last, _ in interval - last }
        }
    }

    package typealias Call = @Sendable (inout Turn) async throws -> Void

    /// The work of one or more clients. It ends by the flag, or by a cancellation.
    ///
    /// Swift's runtime fails to cast an array of bare asynchronous functions.
    private struct Loop: Sendable {
        let run: @Sendable (StopFlag) async throws -> Void
    }

    /// The loops that run at the same time.
    private let loops: [Loop]

    /// A load without clients.
    package static let none = DrillLoad(loops: [])

    /// Returns a load with the clients of both loads.
    package static func + (one: DrillLoad, other: DrillLoad) -> DrillLoad {
        DrillLoad(loops: one.loops + other.loops)
    }

    /// Runs until `stop` is set, or until all calls are made. Returns when the last call has ended.
    package func run(until stop: StopFlag = StopFlag()) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for loop in loops { group.addTask { try await loop.run(stop) } }
        }
    }

    /// Runs `body` under the load. Returns when the last call has ended.
    ///
    /// - Parameter cancellingCalls: whether the end of `body` cancels the calls in flight.
    package func run<Value>(cancellingCalls: Bool = false, around body: () async throws -> Value)
        async throws -> Value
    {
        try await StopFlag.running(
            { try await run(until: $0) }, cancelling: cancellingCalls, around: body)
    }
}

extension DrillLoad {
    /// Returns a closed loop: each client waits for its answer before its next call.
    ///
    /// - Parameter callsMax: the number of calls of all clients together.
    package static func closed(
        clients: Int, seed: UInt64 = 1, pace: Pace = .pausing(.zero), callsMax: Int = .max,
        _ call: @escaping Call
    ) -> DrillLoad {
        let loops = firstTurns(of: clients, seed: seed).map { first in
            Loop { stop in
                var turn = first
                while !stop.isSet, !Task.isCancelled, turn.serial < callsMax {
                    turn.due = DrillClock.now
                    try await call(&turn)
                    let last = Duration.nanoseconds(DrillClock.now.since(turn.due).nanoseconds)
                    let pause = pace.pause(last, &turn.random)
                    if pause > .zero { try? await Task.sleep(for: pause) }
                    turn.number += 1
                }
            }
        }
        return DrillLoad(loops: loops)
    }

    /// Returns an open loop: calls start at a fixed rate, even while earlier calls have no answer.
    /// Each call must have a timeout, and the caller must bound the calls in flight.
    ///
    /// - Parameter perSecond: the current rate of all clients together.
    package static func open(
        clients: Int, seed: UInt64, perSecond: @escaping @Sendable () -> Int,
        _ call: @escaping @Sendable (inout Turn) async -> Void
    ) -> DrillLoad {
        // One loop starts the calls of all clients. A timer for each client would take processor
        // time from the nodes, which run on the same machine.
        let loop = Loop { stop in
            var turns = firstTurns(of: clients, seed: seed)
            var rate: Int?
            var schedules: [OpenLoopSchedule] = []
            // A task group would search all its children whenever a child ends. While a cluster
            // does not answer, there are tens of thousands.
            let calls = RunningWork()
            while !stop.isSet, !Task.isCancelled {
                if case let current = perSecond(), current != rate {
                    rate = current
                    schedules = OpenLoopSchedule.sharing(current, among: clients)
                }
                for client in turns.indices {
                    for number in schedules[client].takeDue(at: DrillClock.now, limit: 1_000) {
                        let turn = turns[client].fork(due: schedules[client].dueTime(of: number))
                        calls.begin()
                        Task {
                            var turn = turn
                            await call(&turn)
                            calls.end()
                        }
                    }
                }
                try? await Task.sleep(for: .milliseconds(1))
            }
            await calls.waitForAll()
        }
        return DrillLoad(loops: [loop])
    }

    private static func firstTurns(of clients: Int, seed: UInt64) -> [Turn] {
        var seeds = SeededGenerator(seed: seed)
        return (0..<clients).map {
            Turn(client: $0, random: SeededGenerator(seed: seeds.next()), clientCount: clients)
        }
    }
}

extension DrillLoad.Turn {
    /// Returns the turn of a call that runs beside the client's later calls.
    fileprivate mutating func fork(due: Instant) -> Self {
        var turn = self
        turn.due = due
        turn.random = SeededGenerator(seed: random.next())
        number += 1
        return turn
    }
}

extension SeededGenerator {
    /// Returns a value that does not compress, with 8 bytes for each word.
    package mutating func value(words: Int) -> Bytes {
        var writer = ByteWriter(capacity: 8 * words)
        for _ in 0..<words { writer.uint64(next()) }
        return Bytes(writer.take())
    }
}
