package import TenonCore
package import TenonText
package import TenonWire

/// One cluster's part in its pair, for people, scripts, findings and metrics (Rules B8, B9).
package struct PairState: Sendable {
    /// A reason why the pair needs attention.
    package struct Problem: Sendable {
        package enum Kind: Sendable {
            /// No cluster may take writes.
            case unfinished
            /// The partner is the primary, and this cluster waits for its fail-back.
            case deposed
            /// The old primary may still take writes.
            case windowOpen
            case behind
            case differs
        }

        package let kind: Kind
        package let reason: String
        package let remedy: String

        package var text: String { "\(reason): \(remedy)" }
    }

    /// The lag beyond the delay and the backup's own lag from which a standby is behind.
    package static let lagMax = TimeSpan.seconds(60)
    /// The lowest ``roundAgeMax``: the RPO of an agent with the default interval.
    private static let roundAgeMaxDefault = TimeSpan.seconds(300)

    package let pairing: Pairing
    package let progress: StandbyProgress?
    private let cluster: ClusterID
    /// The time of the cluster; zero while no node knows it.
    private let time: WallTime
    /// The age of the newest round from which the primary's agent counts as stopped. A standby does
    /// not know the RPO of that agent, so it assumes the RPO of its own.
    private let roundAgeMax: TimeSpan

    package init(_ pairing: Pairing, of directory: Directory, at time: WallTime) {
        self.pairing = pairing
        self.time = time
        progress = directory.standby
        cluster = directory.cluster
        roundAgeMax = directory.backups.map(\.objective).reduce(Self.roundAgeMaxDefault, max)
    }

    /// Returns nil unless the cluster has a partner.
    package init?(of directory: Directory, at time: WallTime) {
        guard let pairing = directory.pairing, pairing.isPaired else { return nil }
        self.init(pairing, of: directory, at: time)
    }

    /// The age of the state that a standby shows; nil without such a state, or without the time.
    package var lag: TimeSpan? { time.milliseconds > 0 ? progress?.lag(at: time) : nil }

    /// The highest term that the cluster knows: its own as the primary, and else that of its partner.
    package var newestTerm: UInt32 { max(pairing.term, pairing.partnerTerm) }

    /// Whether the cluster was promoted by force, and the old primary is not fenced yet.
    package var isWindowOpen: Bool { forced?.partnerFencedAt == .zero }

    /// The last promotion, if it was forced and the cluster is still the primary.
    private var forced: Pairing.Takeover? {
        pairing.role == .primary && pairing.takeover?.isForced == true ? pairing.takeover : nil
    }

    // MARK: Problems

    package var problems: [Problem] {
        switch pairing.role {
        case .primary:
            guard isWindowOpen else { return [] }
            return [
                Problem(
                    kind: .windowOpen, reason: "the old primary may still take writes",
                    remedy: "when it returns, run `tenon standby fail-back` for it")
            ]
        case .yielding, .promoting:
            return [
                Problem(
                    kind: .unfinished, reason: "a promotion is unfinished, and no client can write",
                    remedy: "repeat its command, or run `tenon standby switch-over --take-back`")
            ]
        case .deposed:
            return [
                Problem(
                    kind: .deposed, reason: "the partner was promoted by force",
                    remedy: "run `tenon standby fail-back`")
            ]
        case .standby: return [delay, difference].compactMap(\.self)
        }
    }

    private var delay: Problem? {
        guard let progress else { return nil }
        func behind(_ reason: String, _ remedy: String) -> Problem {
            Problem(kind: .behind, reason: reason, remedy: remedy)
        }
        let quiet = pairing.stamp.wallTime.later(by: StandbyProgress.silenceMax)
        if progress.isSilent(at: time) {
            return time < quiet ? nil : behind("no follower runs", "start `tenon standby run`")
        }
        guard progress.problem.isEmpty else {
            return behind("the follower reports a problem", progress.problem)
        }
        guard progress.readAt > .zero else { return nil }
        // A switch-over lifts the delay for its comparison, which can take hours.
        let isComparing = progress.wishes.comparison > progress.comparison?.beganAt ?? .zero
        if progress.delay > .zero, progress.wishes.until ?? .zero > Timestamp(time), !isComparing {
            return behind(
                "a promotion has lifted the delay",
                "finish it, or run `tenon standby switch-over --take-back`")
        }
        // After a change of roles, the follower has not seen a round of the new primary yet.
        let newest = max(progress.newest, progress.through)
        let isOld = newest.wallTime.later(by: roundAgeMax) < time
        // During a copy, the follower does not look for rounds.
        if isOld, !progress.isCopying {
            return behind(
                "the primary's backup ends at \(newest.text)",
                "check the primary and its agent, or see `tenon standby promote`")
        }
        let due = min(newest, Timestamp(time).earlier(by: progress.delay))
        guard isOld || progress.through.wallTime.later(by: Self.lagMax) < due.wallTime else {
            return nil
        }
        guard !progress.isCopying else {
            return behind(
                "the standby shows \(progress.through.text), and copies all differences",
                "wait for the end of the copy, because no promotion is possible before it")
        }
        return behind(
            "the standby shows \(progress.through.text), but the backup has later rounds",
            progress.wishes.until == nil
                ? "see the load of the standby, and `tenon backup list`"
                : "repeat the promotion, or run `tenon standby switch-over --take-back`")
    }

    private var difference: Problem? {
        guard let result = progress?.comparison, result.differences > 0 else { return nil }
        return Problem(kind: .differs, reason: result.text, remedy: "run `tenon standby resync`")
    }

    // MARK: Text and JSON

    /// Some lines. The first one names the role.
    package var text: String {
        let term = pairing.role == .standby ? "" : " in term \(pairing.term)"
        var lines = [
            "cluster \(cluster): \(pairing.role.name)\(term); partner at \(pairing.partnerEndpoints)"
        ]
        if let progress {
            lines.append(
                lag.map { "shows \(progress.through.text), \(Self.text($0)) behind\(delayText)" }
                    ?? "has no whole copy yet")
            if progress.isCopying { lines.append("copies all differences") }
            if let comparison = progress.comparison { lines.append(comparison.text) }
        }
        if let forced {
            let start = forced.from > .zero ? "after \(forced.from.text)" : "of the partner"
            let end =
                forced.partnerFencedAt == .zero
                ? "; the window is open" : " until \(max(forced.from, forced.partnerFencedAt).text)"
            lines.append("promoted by force: the writes \(start) are lost\(end)")
        }
        return lines.joined(separator: "\n  ")
    }

    /// One line with the role and the lag.
    package var summary: String {
        let start = "\(pairing.role.name) in term \(newestTerm)"
        let end = "; partner at \(pairing.partnerEndpoints)"
        guard pairing.role == .standby, let progress else { return start + end }
        guard progress.readAt > .zero else { return "\(start), without a whole copy yet\(end)" }
        return start + (lag.map { ", \(Self.text($0)) behind\(delayText)" } ?? "") + end
    }

    private var delayText: String {
        guard let delay = progress?.delay, delay > .zero else { return "" }
        return ", with a delay of \(Self.text(delay))"
    }

    private static func text(_ span: TimeSpan) -> String { "\(seconds(span).text) s" }

    private static func seconds(_ span: TimeSpan) -> JSON {
        .decimal(Double(span.wholeMilliseconds) / 1_000, digits: 1)
    }

    package var json: JSON {
        func version(_ version: Timestamp?) -> JSON {
            version.flatMap { $0 > .zero ? .integer($0.rawValue) : nil } ?? .null
        }
        let window: JSON? = forced.map {
            ["after": version($0.from), "through": version($0.partnerFencedAt)]
        }
        return [
            "cluster": .string("\(cluster)"), "role": .string(pairing.role.name),
            "term": .integer(pairing.term), "partner": .string("\(pairing.partner)"),
            "partnerEndpoints": .string(pairing.partnerEndpoints),
            "shows": version(lag == nil ? nil : progress?.through),
            "lagSeconds": lag.map(Self.seconds) ?? .null,
            "delaySeconds": (progress?.delay).map(Self.seconds) ?? .null,
            "comparison": progress?.comparison?.json ?? .null, "lostWindow": window ?? .null,
        ]
    }
}

extension StandbyProgress.Comparison {
    package var text: String {
        differences == 0
            ? "all \(records) values were equal at \(version.text)"
            : "keys that differed at \(version.text): \(differences), the first in \(keyspace)"
    }

    package var json: JSON {
        [
            "time": .string(version.text), "version": .integer(version.rawValue),
            "records": .integer(records), "differences": .integer(differences),
            "keyspace": differences == 0 ? .null : .string(keyspace),
        ]
    }
}
