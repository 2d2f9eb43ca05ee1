import FoundationEssentials
import Glibc
import Testing

@testable import TenonServer

/// A node in a container, and on a disk that it shares.
@Suite struct ResourceLimitTests {
    private func limit(_ groups: String, _ files: [String: String]) -> Int? {
        ControlGroups(textOfFile: {
            $0 == "/proc/self/cgroup" ? groups : files[String($0.dropFirst(15))]
        }).memoryBytes
    }

    @Test func `the smallest limit of a group and its parents counts`() {
        let files = ["a/b/memory.max": "max\n", "a/memory.max": "900\n", "a/memory.high": "800\n"]
        #expect(limit("0::/a/b\n", files) == 800)
        #expect(limit("0::/c\n", files) == nil)
        #expect(limit("4:memory:/a\n", ["memory/memory.limit_in_bytes": "700\n"]) == 700)
        #expect(limit("4:memory:/\n", ["memory/memory.limit_in_bytes": "\(Int.max)\n"]) == nil)
    }

    @Test func `the limit of a hidden parent counts in version 1`() {
        let figures = "cache 5\nhierarchical_memory_limit 600\nhierarchical_memsw_limit 7\n"
        let files = ["memory/memory.limit_in_bytes": "\(Int.max)\n", "memory/memory.stat": figures]
        #expect(limit("4:memory:/\n", files) == 600)
        #expect(limit("4:memory:/\n", ["memory/memory.stat": "cache 5\n"]) == nil)
    }

    @Test(arguments: [
        (64, 128, true), (256, 128, false), (1_024, 512, false), (9_000, 2_048, false),
    ])
    func `the standard budget is half of the limit`(limit: Int, total: Int, warns: Bool) throws {
        let budget = try MemoryBudget(totalBytes: nil, cacheBytes: nil, limitBytes: limit << 20)
        #expect(budget.totalBytes == total << 20 && (budget.warning != nil) == warns)
    }

    @Test func `a stated budget stays, with a warning if it does not fit`() throws {
        let budget = try MemoryBudget(totalBytes: 1 << 30, cacheBytes: nil, limitBytes: 1 << 30)
        #expect(budget.totalBytes == 1 << 30 && budget.warning != nil)
    }

    @Test func `the ballast follows the reserve, and yields to tables in steps`() {
        let ballast = Ballast(in: FileManager.default.temporaryDirectory.path, logFolder: "log")
        ballast.follow(reserve: 8 << 20)
        #expect(ballast.bytes == 7 << 20)
        #expect(!ballast.yields(to: "log/1", after: ENOSPC) && !ballast.yields(to: "t", after: EIO))
        #expect(ballast.yields(to: "t", after: ENOSPC) && ballast.bytes == 6 << 20)
        ballast.follow(reserve: 1 << 20)
        #expect(ballast.yields(to: "t", after: ENOSPC) && !ballast.yields(to: "t", after: ENOSPC))
    }
}
