import TenonCore
package import TenonWire

extension DrillReport {
    /// Returns the summary that the directory keeps.
    package func record(of plan: DrillPlan) -> DrillRecord {
        let gap = rounds.map(\.gapSeconds).max() ?? 0
        return DrillRecord(
            name: plan.name, level: plan.target == .city ? .city : plan.target == .dc ? .dc : .node,
            hasPassed: passed, gap: .milliseconds(Int(gap * 1_000)), lost: UInt64(lost))
    }
}
