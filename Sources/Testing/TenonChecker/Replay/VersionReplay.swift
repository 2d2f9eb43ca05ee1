internal import TenonCore

/// Checks each tablet with a replay of its history, in the order of versions.
///
/// Every answer names the tablet and the version at which it was taken (Rule S7). So the replay
/// covers a whole tablet, including scans, conditions and transactions. The verdict is `holds` if:
///
/// 1. The versions agree with real time. No operation has a lower version than an answer that came
///    before its request. A write has a higher version.
/// 2. No two writes have the same version.
/// 3. Every answer agrees with the writes up to its version.
///
/// A write of unknown outcome was applied once, or never. Its version is above all versions that
/// were answered before its request. If an answer reports the value together with a version, the
/// write gets this version. Otherwise, a search looks for a version that explains the answers. The
/// search is complete, up to ``placementsMax`` attempts.
///
/// The verdict is `undecided` if the history contains an unsupported operation, or an acknowledged
/// write without a point.
///
/// - Complexity: O(n log n), and the search, which most histories do not need. A scan or a range
///   delete counts once for each key in its range.
package struct VersionReplay: Sendable {
    /// The largest number of versions that the search tries for the writes of one tablet. Beyond
    /// this bound, the verdict is `undecided`.
    package var placementsMax = 4_000

    private let sections: KeySections

    /// - Parameter sections: needed if splits and merges have divided the keys of a tablet, and the
    ///   answers still name that tablet. Conditions 1 and 2 then hold within each section.
    package init(sections: KeySections = KeySections()) { self.sections = sections }

    package func verdict(of history: [HistoryOperation]) -> Verdict {
        if let reason = VersionReplay.notModelled(in: history) { return .undecided(reason: reason) }
        let unknown = history.indices.filter {
            history[$0].isWrite && history[$0].result == .unknown
        }
        for places in VersionReplay.groupedByTablet(history) {
            let order = RealTimeOrder(of: history, places: places + unknown, sections)
            if let violation = order.violation { return .violated(violation) }
            var replay = TabletReplay(order, placementsMax: placementsMax)
            switch replay.run() {
            case .holds: continue
            case .violated(let violation):
                return .violated(VersionReplay.withWriters(of: violation, in: history))
            case .undecided(let reason): return .undecided(reason: reason)
            }
        }
        return .holds
    }

    private static func notModelled(in history: [HistoryOperation]) -> String? {
        for operation in history {
            if case .other(let name) = operation.action, operation.result != .fail {
                return "operation not modelled: \(name)"
            }
            if operation.isApplied && operation.at == nil {
                return "an acknowledged write does not tell its point"
            }
        }
        return nil
    }

    /// Returns the indexes of the answered operations, grouped by tablet.
    private static func groupedByTablet(_ history: [HistoryOperation]) -> [[Int]] {
        var groups: [TabletID: [Int]] = [:]
        for place in history.indices where history[place].result != .unknown {
            guard let tablet = history[place].at?.tablet else { continue }
            groups[tablet, default: []].append(place)
        }
        return groups.keys.sorted().map { groups[$0] ?? [] }
    }

    /// Adds the writers of the value that the culprit should not have seen. The explanation then
    /// says whether only a failed operation wrote the value, or no operation.
    private static func withWriters(
        of violation: Violation, in history: [HistoryOperation]
    ) -> Violation {
        var violation = violation
        guard let seen = violation.seenValue else { return violation }
        let writers = history.filter { $0 != violation.culprit && $0.mayWrite(seen) }
        if !writers.isEmpty, writers.allSatisfy({ $0.result == .fail }) {
            violation.explanation += "; only an operation that failed wrote what it saw"
        } else if writers.isEmpty {
            violation.explanation += "; nobody wrote what it saw"
        }
        for writer in writers.prefix(4) where !violation.context.contains(writer) {
            violation.context.append(writer)
        }
        return violation
    }
}

extension HistoryOperation {
    /// The version at which the operation took effect, or read its data.
    var point: Timestamp { asOf ?? (isApplied ? version : nil) ?? at?.version ?? .zero }

    /// The highest version that the answer proves for the tablet. After a retry, the answer names a
    /// later version than that of the write.
    var reachedPoint: Timestamp { max(point, at?.version ?? .zero) }

    /// Whether the operation can write `value`.
    fileprivate func mayWrite(_ value: Bytes) -> Bool {
        var done = self
        done.result = .unknown
        return (Footprint.possible(done) ?? []).contains { way in
            way.effects.contains { effect in
                if case .put(_, value) = effect { true } else { false }
            }
        }
    }
}
