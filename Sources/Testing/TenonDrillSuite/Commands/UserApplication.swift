/// A user's own programs, whose results join the verdict of a drill.
package struct UserApplication: Sendable {
    /// The command that runs throughout the drill, until its SIGTERM.
    package var load: String?
    /// The command that runs after the load has ended.
    package var check: String?
    /// The longest time for the check, and for the load to end.
    package var timeout = Duration.seconds(300)
    /// Receives the output of both commands.
    package var say: @Sendable (String) -> Void = { _ in }

    package init() {}

    /// Returns the variables with which a program finds the cluster.
    package static func variables(endpoints: [String], certificates: String?, keyspace: String)
        -> [String: String]
    {
        [
            "TENON_ENDPOINTS": endpoints.joined(separator: ","), "TENON_KEYSPACE": keyspace,
            "TENON_CERTS": certificates,
        ].compactMapValues(\.self)
    }

    /// Runs `body` under the load, and then runs the check.
    ///
    /// - Parameters:
    ///   - variables: asked for each command, because a drill can replace nodes.
    ///   - body: gets the running load, if there is one.
    func run<Result>(
        variables: () -> [String: String], around body: (ShellJob?) async throws -> Result
    ) async throws -> (Result, [ShellJob.Outcome]) {
        let job = try load.map { try ShellJob("load", $0, variables: variables(), say: say) }
        let relay = Task {
            while let job, job.poll() == nil { try await Task.sleep(for: .milliseconds(100)) }
        }
        defer { relay.cancel() }
        let result: Result
        do {
            result = try await body(job)
        } catch {
            _ = await job?.stop(grace: ShellJob.shortGrace)
            throw error
        }
        var outcomes = [await job?.stop(grace: timeout)]
        try Task.checkCancellation()
        if let check {
            let job = try ShellJob("check", check, variables: variables(), say: say)
            outcomes.append(await job.finish(within: timeout))
        }
        return (result, outcomes.compactMap(\.self))
    }
}
