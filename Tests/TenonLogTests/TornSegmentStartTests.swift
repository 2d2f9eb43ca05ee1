import TenonCore
import TenonLog
import TenonSimulator
import TenonTestTraits
import Testing

/// One crash tears the first batch of a reused segment, and further crashes tear headers (Rule L2).
@Suite(.needs(.optimisedEngine)) struct TornSegmentStartTests {
    /// Returns the file whose header differs between the disks; nil if there is none.
    private func startedFile(_ before: SimulatedDisk, _ after: SimulatedDisk) throws -> String? {
        try after.list(directory).map { "\(directory)/\($0)" }.first { path in
            let head = after.contents(of: path)?.prefix(60) ?? []
            return head.starts(with: "TENONSEG".utf8)
                && head != before.contents(of: path)?.prefix(60)
        }
    }

    /// Lets a start write the first 30 bytes of its segment header, and nothing else.
    private func tearNextHeader(_ disk: SimulatedDisk) throws {
        let trial = disk.copy(seed: 0)
        _ = try openLog(trial)
        let path = try #require(try startedFile(disk, trial))
        let head = try #require(trial.contents(of: path)).prefix(30)
        if try !disk.exists(path) {
            try disk.open(path, .create).write([UInt8](repeating: 0, count: 4_096), at: 0)
        }
        disk.overwrite(Array(head), at: 0, of: path)
    }

    /// Returns for each reuse of a segment whether the log is whole after two crashes there.
    private func outcomes() throws -> [Bool] {
        let disk = try makeDisk()
        let log = try openLog(disk).log
        var reference = ReferenceLog()
        var outcomes: [Bool] = []
        for index in UInt64(2)...30 {
            let before = disk.copy(seed: 0)
            let records = [
                reset(1, at: index - 1), entries(1, index...index, bytes: 1_500),
                hardState(1, term: index),
            ]
            try log.append(records)
            if let path = try startedFile(before, disk), let old = before.contents(of: path) {
                for tornAt in [4_096 + 20, 4_096 + 1_000] {
                    let torn = disk.copy(seed: 0)
                    torn.overwrite(Array(old[tornAt...]), at: tornAt, of: path)
                    try tearNextHeader(torn)
                    let found = try recover(torn)
                    outcomes.append(!found.report.isNodeSuspect && ReferenceLog(found) == reference)
                }
            }
            reference.apply(records)
        }
        return outcomes
    }

    @Test func `two crashes at the start of a segment make no replica suspect`() throws {
        let outcomes = try outcomes()
        #expect(Set(outcomes) == [true], "\(outcomes)")
    }

    #if PLANTED_FAULTS
        @Test func `the crashes find an overwritten header`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .newestHeaderOverwritten
                let outcomes = try TornSegmentStartTests().outcomes()
                precondition(outcomes.contains(false), "the fault is not found")
            }
        }
    #endif
}
