import TenonCore
import TenonText
import TenonWire

/// The scheduled comparison of replicas, for the status, the metrics and the console.
extension ComparisonRecord {
    /// The tablets that differed in the running pass, or else in the last one.
    var differing: UInt32 { max(last?.differing ?? 0, running?.differing ?? 0) }

    /// The time from which the record should show further progress; nil if none is planned.
    var progressDueAt: WallTime? { running?.time ?? nextPassAt }

    /// The line of `tenon status`.
    var text: String {
        let parts: [String?] = [
            last.map { "\($0.text), ended \($0.time.secondsText)" },
            running.map { $0.tablets == 0 ? "a pass runs" : "a pass runs, so far \($0.text)" }
                ?? nextPassAt.map { "next \($0.secondsText)" } ?? "turned off",
        ]
        return "comparison of replicas: " + parts.compactMap { $0 }.joined(separator: "; ")
    }

    var json: JSON {
        [
            "intervalMs": interval.map { JSON.integer($0.wholeMilliseconds) } ?? .null,
            "dueAtMs": progressDueAt.map { JSON.integer($0.milliseconds) } ?? .null,
            "last": last?.json ?? .null, "running": running?.json ?? .null,
        ]
    }
}

extension ComparisonRecord.Pass {
    var equal: UInt32 { tablets &- differing &- incomplete }

    fileprivate var text: String {
        var text = "\(equal) of \(tablets) tablets equal"
        if incomplete > 0 { text += ", \(incomplete) with a silent replica" }
        if differing > 0 { text += ", \(differing) DIFFERED" }
        return equal == tablets ? text : text + " (such as tablet \(example))"
    }

    fileprivate var json: JSON {
        [
            "tablets": .integer(tablets), "differing": .integer(differing),
            "incomplete": .integer(incomplete), "timeMs": .integer(time.milliseconds),
            "example": equal == tablets ? .null : .integer(example.rawValue),
        ]
    }
}
