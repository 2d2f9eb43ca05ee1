import TenonCore
import TenonNode
import TenonNodeSettings
import Testing

@testable import TenonServer

@Suite struct ThreadPlanTests {
    private func load(_ more: [String: String]) throws(SettingError) -> ServeSettings {
        let flags = [
            "name": "n1", "data": "/nowhere", "listen": "127.0.0.1:1", "cluster": "n1=127.0.0.1:1",
        ]
        return try ServeSettings.load(
            flags: flags.merging(more) { $1 }, file: nil)
    }

    private func cores(_ files: [String: String]) -> Int {
        let status = ["/proc/self/status": "Cpus_allowed:\tff\nCpus_allowed_list:\t0-7,12,14-16\n"]
        return UsableCores(textOfFile: { files[$0] ?? status[$0] }).count
    }

    @Test func `a small machine keeps the work on the loop`() throws {
        let plan = try load(["cores": "3"]).threads
        #expect(plan.ioThreads == 0 && plan.workerThreads == 0 && plan.laneWidths == LaneWidths())
    }

    @Test func `the setting of a kind has precedence over the cores`() throws {
        let settings = try load(["cores": "8", "io-threads": "0", "flush-threads": "3"])
        #expect(settings.threads.ioThreads == 0 && settings.threads.workerThreads == 4)
        #expect(settings.nodeConfiguration.laneWidths == LaneWidths(read: 4, urgent: 3, bulk: 2))
    }

    @Test(arguments: [
        ("cores", "0"), ("read-threads", "0"), ("worker-threads", "65"), ("io-threads", "many"),
        ("worker-threshold", "-1"), ("timer-factor", "2"),
    ])
    func `a wrong number names its setting`(setting: String, value: String) {
        let error = #expect(throws: SettingError.self) { try load([setting: value]) }
        #expect(error?.setting == setting)
    }

    @Test func `only allowed cores that are online count`() {
        #expect(cores([:]) == 12)
        #expect(cores(["/sys/devices/system/cpu/online": "4-12\n"]) == 5)
        #expect(UsableCores(textOfFile: { _ in nil }).count == 1)
        #expect(
            UsableCores().textOfFile("/proc/self/status")?.contains("Cpus_allowed_list") == true)
    }

    @Test(arguments: [("450000", 4), ("50000", 1), ("-1", 12), ("max", 12), ("9900000", 12)])
    func `the quota of a parent group limits the cores`(quota: String, count: Int) {
        let second = [
            "/proc/self/cgroup": "0::/a/b\n", "/sys/fs/cgroup/a/b/cpu.max": "max 100000\n",
            "/sys/fs/cgroup/a/cpu.max": "\(quota) 100000\n",
        ]
        let first = [
            "/proc/self/cgroup": "3:cpuset:/\n2:cpu,cpuacct:/a\n",
            "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "\(quota)\n",
            "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
        ]
        #expect([cores(first), cores(second)] == [count, count])
    }
}
