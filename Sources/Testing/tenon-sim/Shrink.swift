import FoundationEssentials
import Subprocess
import TenonSimulator

/// Shortens a failed run: removes faults and changed dimensions while the same check still fails.
///
/// The search is greedy: large groups of faults go first, then single faults, and then dimensions
/// of the setting. Each attempt runs in a child process, so a trap counts as a failure like any
/// other.
struct Shrink {
    /// The bounds of the search for one failure: attempts, and seconds of real time.
    private static let triesMax = 150
    private static let secondsMax = 90.0

    private let check: String
    private var best: ReplayFile
    private var tries = 0
    private let begin = ContinuousClock.now

    init(_ file: ReplayFile, failing check: String) {
        self.check = check
        best = file
    }

    /// Returns the shortest run that the search has found.
    mutating func run() async throws -> ReplayFile {
        try await shortenSchedule()
        // The segment size stays. Without this dimension, the log is too small for the long values
        // that the other dimensions and the faults may write.
        var kept: [TenonSimulator.Dimension] = [.segmentMebibytes]
        // A fault of a machine that is missing would cause a trap of its own.
        if check == Check.trap.name { kept += [.cities, .spares, .repairMilliseconds] }
        for dimension in best.setting.dimensions where !kept.contains(dimension) && !isOver {
            var candidate = best
            candidate.setting[dimension] = nil
            if try await fails(candidate) { best = candidate }
        }
        return best
    }

    private var isOver: Bool { tries >= Shrink.triesMax || elapsed >= Shrink.secondsMax }

    private mutating func shortenSchedule() async throws {
        var piece = max(1, best.schedule.events.count / 2)
        while true {
            let isShorter = try await removePieces(of: piece)
            if piece == 1, !isShorter { return }
            if !isShorter { piece = max(1, piece / 2) }
            guard !isOver else { return }
        }
    }

    private var elapsed: Double { (ContinuousClock.now - begin) / .seconds(1) }

    private mutating func removePieces(of size: Int) async throws -> Bool {
        var isShorter = false
        var start = 0
        while start < best.schedule.events.count, !isOver {
            var candidate = best
            let end = min(start + size, candidate.schedule.events.count)
            candidate.schedule.events.removeSubrange(start..<end)
            if try await fails(candidate) {
                best = candidate
                isShorter = true
            } else {
                start = end
            }
        }
        return isShorter
    }

    private mutating func fails(_ candidate: ReplayFile) async throws -> Bool {
        tries += 1
        return try await Shrink.failure(of: candidate) == check
    }

    /// Runs a replay in a child process. Returns the name of the check that failed; nil if all
    /// checks passed.
    static func failure(of file: ReplayFile) async throws -> String? {
        let url = FileManager.default.temporaryDirectory
            .appending(path: "tenon-sim-\(ProcessInfo.processInfo.processIdentifier).replay")
        try Data(file.text.utf8).write(to: url)
        defer { try? FileManager.default.removeItem(at: url) }
        let replay = try await Subprocess.run(
            WorkerPool.ownProgram(["replay", url.path, "--json"] + Planting.arguments),
            output: .bytes(limit: WorkerPool.outputBytesMax))
        switch replay.terminationStatus {
        case .exited(0): return nil
        case .exited(1):
            let record = try JSONDecoder().decode(RunRecord.self, from: Data(replay.standardOutput))
            return record.failure?.check
        default: return Check.trap.name
        }
    }
}
