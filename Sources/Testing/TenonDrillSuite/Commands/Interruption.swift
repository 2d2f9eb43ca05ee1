import Dispatch
import Glibc
import TenonLocalCluster

/// Runs `body`, and turns a signal into its cancellation. When `body` has cleaned up, the process
/// ends with 128 plus the number of the signal. Further signals do not shorten the clean-up.
package func withCancellationBySignal<Result: Sendable>(
    say: @escaping @Sendable (String) -> Void, _ body: @escaping @Sendable () async throws -> Result
) async throws -> Result {
    // Ctrl-Z would suspend the drill while its fault lasts.
    signal(SIGTSTP, SIG_IGN)
    // With an ignored SIGCHLD, the kernel would discard the exit codes of commands.
    signal(SIGCHLD, SIG_DFL)
    let end = DispatchGroup()
    end.enter()
    let task = Task {
        defer { end.leave() }
        return try await body()
    }
    return try await withInterruptCleanUp {
        task.cancel()
        say("interrupted: the drill ends after its repair and its clean-up")
        end.wait()
    } body: {
        let result = await task.result
        // The handler of the signal ends the process.
        while task.isCancelled { try await Task.sleep(for: .seconds(1)) }
        return try result.get()
    }
}
