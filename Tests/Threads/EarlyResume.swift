// Resumes a continuation before its task suspends. With an argument, the program has a real race.
import Dispatch
import Synchronization

nonisolated(unsafe) var shared = 0

nonisolated(nonsending) func earlyResult(isRacing: Bool) async -> Int {
    await withUnsafeContinuation { continuation in
        let isResumed = Atomic(false)
        DispatchQueue.global().async {
            shared += 1
            continuation.resume(returning: 1)
            if isRacing { shared += 1 }
            isResumed.store(true, ordering: .relaxed)
        }
        // A relaxed load orders nothing.
        while !isResumed.load(ordering: .relaxed) { continue }
    }
}

@main struct EarlyResume {
    static func main() async { await Task.detached(operation: run).value }

    static func run() async {
        for _ in 0..<10 {
            let result = await earlyResult(isRacing: CommandLine.argc > 1)
            shared += result
        }
    }
}
