/// A costly question that many tasks ask. Those that come during one answer share the next.
actor SharedQuestion<Answer: Sendable> {
    /// The newest question, and whether it is still unsent.
    private var newest: (task: Task<Answer, any Error>, isUnsent: Bool)?

    /// Returns an answer that is newer than this call. All callers must pass the same question.
    func answer(_ ask: @escaping @Sendable () async throws -> Answer) async throws -> Answer {
        if let newest, newest.isUnsent { return try await newest.task.value }
        let task = Task { [earlier = newest?.task] in
            _ = await earlier?.result
            newest?.isUnsent = false
            return try await ask()
        }
        newest = (task, true)
        return try await task.value
    }
}
