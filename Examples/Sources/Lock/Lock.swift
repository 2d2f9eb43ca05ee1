import Support

/// Lets only one process at a time run a job, even if a process stops without giving its lock back.
@main
struct Lock {
    static func main() async throws {
        try await withTenonClient(endpoints: endpoints) { tenon in
            let keys = tenon.keyspace("default")
            try await keys.withLock("lock/report") { lock in
                print("locked with the fencing token \(lock.token)")
                // The condition protects the write. If another process has taken over the lock
                // because this one was too slow, the condition fails, and nothing is written.
                let result = try await keys.transaction(
                    if: [lock.condition], then: [.put("report/today", "finished")])
                print(result.succeeded ? "finished" : "the lock was lost")
            }
        }
    }
}
