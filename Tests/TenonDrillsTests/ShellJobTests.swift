import Foundation
import TenonCore
import TenonTestTraits
import Testing

@testable import TenonDrillSuite
@testable import TenonLocalCluster

@Suite(.timeLimit(.minutes(10)), .waits)
struct ShellJobTests {
    private let lines = Locked<[String]>([])
    private let long = Duration.seconds(100)

    /// Starts a command, and returns its first line.
    private func start(_ command: String, _ variables: [String: String] = [:]) async throws
        -> (ShellJob, String)
    {
        let job = try ShellJob("x", command, variables: variables) { line in
            lines.withLock { $0.append(line) }
        }
        _ = try await Polling.holds(within: long) {
            job.poll()
            return lines.withLock { !$0.isEmpty }
        }
        return (job, String(try #require(lines.withLock { $0.first }).dropFirst(3)))
    }

    @Test func `a name reaches a command as text`() async throws {
        let name = "a'; echo b; $(echo c) `echo d`"
        let (job, line) = try await start(#"echo "$NAME"; exit 7"#, ["NAME": name])
        #expect(line == name)
        #expect(await job.finish(within: long).failure == "--x has failed with exit code 7")
    }

    @Test(arguments: ["", "setsid", "timeout 100"])
    func `a hung command ends with a child that ignores SIGTERM`(wrapper: String) async throws {
        let (job, line) = try await start(
            "\(wrapper) sh -c 'trap \"\" TERM; echo $$; exec tail -f /dev/null' & wait")
        let child = try #require(Int32(line).flatMap(ProcessIdentity.init(runningAs:)))
        #expect(await job.finish(within: .zero, grace: .zero).problem?.hasSuffix("stopped") == true)
        #expect(child.state == .ended)
    }

    @Test func `a process that a repair starts keeps running`() async throws {
        let (job, line) = try await start("tail -f /dev/null & echo $!")
        let child = try #require(Int32(line).flatMap(ProcessIdentity.init(runningAs:)))
        #expect(await job.finish(within: long).problem == nil)
        #expect(child.signal(SIGKILL))
    }

    @Test(arguments: [0, 3] as [Int32])
    func `the exit code of a load after its SIGTERM counts`(code: Int32) async throws {
        let (job, _) = try await start(
            "cd / && sh -c 'tail -f /dev/null & trap \"exit \(code)\" TERM; echo up; wait'; true")
        let outcome = await job.stop(grace: long)
        #expect(outcome.exitCode == code)
        #expect((outcome.problem == nil) == (code == 0))
    }

    @Test func `a load that ends early fails, even with exit code 0`() async throws {
        let (job, _) = try await start("echo up")
        _ = try await Polling.holds(within: long) { job.poll() != nil }
        #expect(await job.stop(grace: long).problem?.contains("before the drill") == true)
    }
}
