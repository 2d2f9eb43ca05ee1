import TenonCore
import Testing

@testable import TenonServer

struct ProcessorMeterTests {
    /// Returns the busy share after these milliseconds of processor time in two seconds.
    private func percent(loop: UInt64, process: UInt64, milliCores: Int) -> Int {
        let start = ProcessorMeter.Reading(loop: 5, process: 9, at: .zero)
        let end = ProcessorMeter.Reading(
            loop: 5 + loop * 1_000, process: 9 + process * 1_000, at: .zero + .seconds(2))
        return end.busyPercent(since: start, milliCores: milliCores)
    }

    @Test func `the loop or the quota bounds a node, whichever is nearer`() {
        #expect(percent(loop: 1_800, process: 4_000, milliCores: 8_000) == 90)
        #expect(percent(loop: 100, process: 126, milliCores: 70) == 90)
        #expect(percent(loop: 100, process: 150, milliCores: 70) == 100)
        #expect(percent(loop: 100, process: 126, milliCores: 0) == 5)
    }

    @Test func `only a small, full quota with a busy loop slows the jobs down`() {
        func isContested(loop: UInt64, process: UInt64, milliCores: Int = 100) -> Bool {
            let start = ProcessorMeter.Reading(loop: 5, process: 9, at: .zero)
            let end = ProcessorMeter.Reading(
                loop: 5 + loop * 1_000, process: 9 + process * 1_000, at: .zero + .seconds(1))
            return end.isQuotaContested(since: start, milliCores: milliCores)
        }
        #expect(isContested(loop: 35, process: 80))
        #expect(!isContested(loop: 34, process: 100) && !isContested(loop: 70, process: 79))
        #expect(!isContested(loop: 900, process: 1_000, milliCores: 1_000))
        #expect(!isContested(loop: 900, process: 1_000, milliCores: 0))
        #expect(SlicePace(parts: 8).pause(after: 2_000, milliCores: 100) == 158_000)
        #expect(SlicePace(parts: 8).pause(after: 20_000, milliCores: 100) == 500_000)
    }

    @Test func `a quota counts with its fraction of a core`() {
        let files = [
            "/proc/self/status": "Cpus_allowed_list:\t0-7\n", "/proc/self/cgroup": "0::/\n",
            "/sys/fs/cgroup/cpu.max": "1400 20000\n",
        ]
        let cores = UsableCores(textOfFile: { files[$0] })
        #expect(cores.thousandths == 70 && cores.count == 1)
    }
}
