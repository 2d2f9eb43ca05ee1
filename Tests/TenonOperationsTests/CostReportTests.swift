import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct CostReportTests {
    /// Returns the status of five nodes on one machine, after `seconds` of equal work.
    private func status(after seconds: UInt64, energy: UInt64 = 0, boot: UInt64 = 1) -> StatusReport
    {
        Sample.survey { status in
            if status.node == NodeID(5) { status.boot = BootNumber(boot) }
            status.counters.operations = status.node == NodeID(1) ? 100 * seconds : 0
            status.counters.cpuMicroseconds = 1_000 * seconds
            status.counters.energyMicrojoules = energy * seconds
        }.status
    }

    @Test func `the work of all nodes counts, and the energy of their machine once`() {
        let report = CostReport(
            from: status(after: 1, energy: 300), to: status(after: 3, energy: 300))
        #expect(report.operations == 200)
        #expect(report.text.contains("50.0 µs") && report.text.contains("3.0 µJ"))
    }

    @Test func `a node that has restarted is left out, and energy is not invented`() {
        let report = CostReport(from: status(after: 1), to: status(after: 3, boot: 2))
        #expect(report.text.contains("40.0 µs") && report.text.contains("not measurable"))
    }
}
