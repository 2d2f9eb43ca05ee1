import Foundation
import TenonChecker
import TenonCore
import TenonDrills
import TenonReports
import TenonText
import TenonWire

/// The result of any drill in one form: the content of its page, and `summary` in its JSON.
struct DrillSummary: Sendable {
    /// A command of the user that the drill has run.
    struct Command: Encodable, Sendable {
        var role: String
        var text: String
        var result: String
    }

    /// A part of the verdict.
    struct Check: Encodable, Sendable {
        var name: String
        var passed: Bool
        var detail: String
    }

    /// A setting or an observation.
    struct Fact: Encodable, Sendable {
        var name: String
        var value: String

        init(_ name: String, _ value: String) { (self.name, self.value) = (name, value) }
    }

    /// The name under which the cluster keeps the last result.
    var drill = ""
    /// The title of the page.
    var subject = ""
    var verdict: DrillVerdict
    var failures: [String]
    /// The largest loss that the drill has rehearsed.
    var level = FailureLevel.node
    /// Whether the fault has had its effect. Otherwise, there was nothing to recover from.
    var hasFault = true
    /// Nil if the start is unknown.
    var startedAt: Date?
    /// ``DrillFiling`` sets this time.
    var endedAt = Date()
    /// The longest time until writes flowed again; nil if it was not measured, or if they did not.
    var rtoSeconds: Double?
    /// The time that the lost writes span; nil if it was not measured.
    var rpoSeconds: Double?
    /// The longest time between two acknowledged writes of a tablet, and its bound.
    var gapSeconds: Double?
    var gapBoundSeconds: Double?
    var acknowledged = 0
    var lost = 0
    /// The number of stale reads; nil if the drill does not check reads.
    var stale: Int?
    var lostNodes: [String] = []
    var timeLine: TimeLine?
    var cluster: ClusterFacts?
    var commands: [Command] = []
    var checks: [Check] = []
    var facts: [Fact] = []
    /// The limits of the drill's evidence.
    var notes: [String] = []
    /// The rounds, for the page. The JSON has them in full.
    var rounds = ReportTable([], [])

    /// Returns the time from the oldest lost write to the fault, or to a later lost write.
    static func rpoSeconds(lost: [HistoryOperation], faultAt: Instant) -> Double {
        let times = lost.compactMap(\.answeredAt)
        guard let oldest = times.min(), let newest = times.max() else { return 0 }
        return max(0.001, max(faultAt, newest).since(oldest).seconds)
    }

    /// The RPO, which is 0 only if writes were acknowledged, and none was lost.
    var recoveryPoint: Double? {
        guard acknowledged > 0, hasFault || lost > 0 else { return nil }
        return lost == 0 ? 0 : rpoSeconds.flatMap { $0 > 0 ? $0 : nil }
    }

    /// The result that the directory keeps.
    var record: DrillRecord {
        DrillRecord(
            name: drill, level: level, hasPassed: verdict == .passed,
            gap: .milliseconds(Int((gapSeconds ?? 0) * 1_000)), lost: UInt64(lost))
    }
}

extension DrillSummary: Encodable {
    private enum CodingKeys: CodingKey {
        case subject, level, release, startedAt, endedAt, rtoSeconds, rpoSeconds, acknowledged
        case lostNodes, cluster, commands, checks, facts
    }

    /// Encodes the fields that the reports of the drills do not all have.
    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(subject, forKey: .subject)
        try fields.encode(level.name, forKey: .level)
        try fields.encode(Release.version, forKey: .release)
        try fields.encode(startedAt.map { WallTime($0).text }, forKey: .startedAt)
        try fields.encode(WallTime(endedAt).text, forKey: .endedAt)
        try fields.encode(rtoSeconds, forKey: .rtoSeconds)
        try fields.encode(recoveryPoint, forKey: .rpoSeconds)
        try fields.encode(acknowledged, forKey: .acknowledged)
        try fields.encode(lostNodes, forKey: .lostNodes)
        try fields.encode(cluster, forKey: .cluster)
        try fields.encode(commands, forKey: .commands)
        try fields.encode(checks, forKey: .checks)
        try fields.encode(facts, forKey: .facts)
    }
}
