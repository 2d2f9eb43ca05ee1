package import TenonCore

/// The parts of the two-person rule that its persons can add: range deletions, exports of data and
/// the pruning of backups (Rule H4).
extension Safeguards {
    /// Whether two persons agree that `actor` deletes ranges in a keyspace, or exports it.
    ///
    /// Such an action has many requests, so its approval counts until its time ends.
    ///
    /// - Parameter time: nil if unknown. Only standing approvals count then.
    package func permits(
        _ kind: GuardedAction.Kind, in keyspace: KeyspaceID, by actor: Credential,
        at time: WallTime?
    ) -> Bool {
        guard !isPlanted(.coverIgnored) else { return true }
        guard let name = actor.certifiedName else { return false }
        return approvals.contains {
            guard $0.action.number == keyspace else { return false }
            if $0.action.kind == .exempt { return $0.isStanding && $0.action.arguments[1] == name }
            return $0.action.kind == kind && time ?? .never < $0.until && $0.person != name
                && persons.contains(name)
        }
    }

    /// Returns the reason why an agent must not remove rounds older than `keep`; nil if it may.
    package func obstacle(toPruningAfter keep: TimeSpan) -> String? {
        if keyspaces.contains(where: { !$0.holds.isEmpty }) {
            return "old rounds stay, because a keyspace is under a legal hold"
        }
        let agreed = approvals.filter(\.isStanding).compactMap(\.action.keptTime)
        guard guardsPruning, !agreed.contains(where: { $0 <= keep }) else { return nil }
        return "old rounds stay until two persons have run "
            + "`tenon approval give \(GuardedAction(pruningAfter: keep))`"
    }

    /// Returns the covers of some keyspaces and of pruning, as `tenon approval cover` takes them.
    package func covers(of listed: [Directory.Keyspace]) -> [String] {
        let ranges = listed.filter { self[$0.id].guardsRangeDeletions }.map {
            "delete-range \($0.name)"
        }
        let exports = listed.filter { self[$0.id].guardsExports }.map { "export \($0.name)" }
        return ranges + exports + (guardsPruning ? ["prune"] : [])
    }

    /// Switches the two-person rule off, with all its parts.
    package mutating func endRule() {
        (persons, approvals, revokedPersons, guardsPruning) = ([], [], [], false)
        for var own in keyspaces where own.guardsExports || own.guardsRangeDeletions {
            (own.guardsExports, own.guardsRangeDeletions) = (false, false)
            self[own.keyspace] = own
        }
    }
}

extension GuardedAction {
    private static let units: [(name: String, milliseconds: Int)] = [
        ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1),
    ]

    /// The removal of rounds that are older than `keep`. Equal times give equal actions.
    package init(pruningAfter keep: TimeSpan) {
        let total = keep.wholeMilliseconds
        let unit = Self.units.first { total % $0.milliseconds == 0 } ?? ("ms", 1)
        self.init(.prune, "\(total / unit.milliseconds)\(unit.name)")
    }

    /// The time that the action `prune` keeps; nil for other actions, and for an unreadable time.
    package var keptTime: TimeSpan? {
        guard kind == .prune else { return nil }
        let digits = arguments[0].prefix(while: \.isNumber)
        let name = String(arguments[0].dropFirst(digits.count))
        guard let unit = Self.units.first(where: { $0.name == name }), let count = Int(digits),
            count <= Limits.lifetimeMax.wholeMilliseconds / unit.milliseconds
        else { return nil }
        return .milliseconds(count * unit.milliseconds)
    }
}
