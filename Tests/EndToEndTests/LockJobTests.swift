import Foundation
import TenonTestTraits
import Testing

/// The whole job of `tenon lock` ends before the lock passes on.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct LockJobTests {
    /// The processes of a running job.
    private struct Job {
        let command: RunningProcess
        let holder: pid_t
        let parent: pid_t
        let program: pid_t
        /// An orphan in a session of its own, which ignores SIGTERM. Its name is not UTF-8.
        let daemon: pid_t
    }

    private func start(_ key: String, in cluster: TestCluster) async throws -> Job {
        let script = """
            cd "$0" && ln -sf "$(command -v sleep)" ääääääää && export job="$PPID $$"
            (setsid sh -c 'trap "" TERM; echo $job $$ > \(key); exec ./ääääääää 300' \
                > /dev/null 2>&1 &)
            exec sleep 300
            """
        let command = try lock(key, "100ms", script, in: cluster)
        let numbers = try await numbers(inFile: key, of: cluster)
        return Job(
            command: command, holder: command.pid, parent: numbers[0], program: numbers[1],
            daemon: numbers[2])
    }

    private func lock(_ key: String, _ grace: String, _ script: String, in cluster: TestCluster)
        throws -> RunningProcess
    {
        try RunningProcess(
            [
                "lock", key, "--lease", "1h", "--grace", grace, "--timeout", "\(Patience.seconds)s",
                "--", "sh", "-c", script, cluster.folder,
            ],
            environment: cluster.environment)
    }

    private func numbers(inFile name: String, of cluster: TestCluster) async throws -> [pid_t] {
        var text = ""
        let isWritten = await Eventually.holds {
            text = (try? String(contentsOfFile: "\(cluster.folder)/\(name)", encoding: .utf8)) ?? ""
            return text.hasSuffix("\n")
        }
        try #require(isWritten)
        return text.split(whereSeparator: \.isWhitespace).compactMap { pid_t($0) }
    }

    /// Whether a process exists, and is no zombie.
    private func runs(_ process: pid_t) -> Bool {
        (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/cwd")) != nil
    }

    @Test func `no process of a job remains, whichever process gets a signal`() async throws {
        let cases: [(victim: KeyPath<Job, pid_t>, signal: Int32, exitCode: Int32)] = [
            (\.holder, SIGTERM, 143), (\.holder, SIGINT, 130), (\.holder, SIGKILL, SIGKILL),
            (\.parent, SIGKILL, 137), (\.program, SIGUSR1, 138),
        ]
        try await TestCluster.with(nodes: 1) { cluster in
            for (victim, signal, exitCode) in cases {
                let key = "job-\(exitCode)"
                let job = try await start(key, in: cluster)
                try #require(runs(job.daemon))
                kill(job[keyPath: victim], signal)
                #expect(await job.command.finish().exitCode == exitCode)
                let rest = [job.program, job.daemon].filter(runs)
                for process in rest { kill(process, SIGKILL) }
                try #require(rest == [], "\(key)")
                let isLocked = try await cluster.tenon("get", key).exitCode == 0
                #expect(isLocked == (exitCode == SIGKILL), "\(key)")
            }
        }
    }

    @Test func `a stopped job keeps its lock, input and output while it cleans up`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let script = """
                cd "$0"; trap 'echo > stopping; read -r word; echo "$word"; exit' TERM
                echo > started; while :; do sleep 0.05; done
                """
            let command = try lock("job", "1h", script, in: cluster)
            defer { command.endInput() }
            _ = try await numbers(inFile: "started", of: cluster)
            kill(command.pid, SIGTERM)
            _ = try await numbers(inFile: "stopping", of: cluster)
            try await cluster.succeed("get", "job")
            command.write("clean\n")
            #expect(await command.finish().output == "clean\n")
            #expect(try await cluster.tenon("get", "job").exitCode == 1)
        }
    }
}
