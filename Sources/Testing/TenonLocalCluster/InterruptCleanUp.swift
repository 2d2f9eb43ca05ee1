internal import Dispatch
internal import Glibc
internal import TenonCore

/// Runs `body`. If SIGINT, SIGTERM, SIGHUP or SIGQUIT arrives, runs `cleanUp` and ends the
/// process. The exit code is 128 plus the number of the signal, as shells expect.
///
/// Processes that start nodes need this clean-up. Each node has a session of its own, so Ctrl-C in
/// the terminal does not reach the nodes. If SIGKILL ends this process, the nodes keep running.
package func withInterruptCleanUp<Result>(
    _ cleanUp: @escaping @Sendable () -> Void, body: () async throws -> Result
) async rethrows -> Result {
    let number = InterruptCleanUps.shared.add(cleanUp)
    defer { InterruptCleanUps.shared.remove(number) }
    return try await body()
}

/// The registered clean-ups of this process. There can be several, because several clusters can run
/// at once.
private final class InterruptCleanUps: Sendable {
    static let shared = InterruptCleanUps()

    private struct State {
        var cleanUps: [Int: @Sendable () -> Void] = [:]
        var nextNumber = 0
        /// The handlers of the signals; empty while no clean-up is registered.
        var sources: [any DispatchSourceSignal] = []
    }

    private static let signals = [SIGINT, SIGTERM, SIGHUP, SIGQUIT]

    private let state = Locked(State())

    func add(_ cleanUp: @escaping @Sendable () -> Void) -> Int {
        state.withLock { state in
            if state.cleanUps.isEmpty {
                state.sources = InterruptCleanUps.signals.map(InterruptCleanUps.source)
            }
            state.nextNumber += 1
            state.cleanUps[state.nextNumber] = cleanUp
            return state.nextNumber
        }
    }

    func remove(_ number: Int) {
        state.withLock { state in
            state.cleanUps[number] = nil
            guard state.cleanUps.isEmpty else { return }
            for source in state.sources { source.cancel() }
            state.sources = []
            for number in InterruptCleanUps.signals { signal(number, SIG_DFL) }
        }
    }

    private static func source(of number: Int32) -> any DispatchSourceSignal {
        // The default action would end the process before the source receives the signal.
        signal(number, SIG_IGN)
        let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
        source.setEventHandler {
            for cleanUp in shared.state.withLock({ $0.cleanUps.values.map { $0 } }) { cleanUp() }
            exit(128 + number)
        }
        source.resume()
        return source
    }
}
