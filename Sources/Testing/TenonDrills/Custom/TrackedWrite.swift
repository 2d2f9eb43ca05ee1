import TenonChecker
import TenonCore

/// A write that a client has sent, as one action for each key. The values are left out, because
/// versions suffice to find a lost write.
struct TrackedWrite: Sendable {
    private enum Step {
        case action(HistoryOperation.Action?)
        case append(AppendedKey)

        init(_ operation: Operation) {
            let key = operation.appendedKey.flatMap {
                AppendedKey(template: $0.template.compacted())
            }
            self = key.map(Step.append) ?? .action(TrackedWrite.action(of: operation))
        }

        /// Returns nil if the step writes nothing, or if an append lacks the version for its key.
        func action(at version: Timestamp?) -> HistoryOperation.Action? {
            switch self {
            case .action(let action): action
            case .append(let key): version.map { .put(key: key.completed(at: $0), value: Bytes()) }
            }
        }
    }

    let sentAt: Instant
    /// The actions of the write. For a transaction, the actions that run if its conditions hold.
    private let then: [Step]
    /// The actions of a transaction that run if its conditions do not hold.
    private let otherwise: [Step]

    init(_ operation: Operation, sentAt: Instant) {
        self.sentAt = sentAt
        if let transaction = operation.steps {
            then = transaction.then.map(Step.init)
            otherwise = transaction.else.map(Step.init)
        } else {
            then = [Step(operation)]
            otherwise = []
        }
    }

    /// Returns the action of an operation; nil if it writes no key that is known already.
    private static func action(of operation: Operation) -> HistoryOperation.Action? {
        switch operation {
        case .put(let key, _, _): .put(key: key.compacted(), value: Bytes())
        case .delete(let key, _): .delete(key: key.compacted())
        case .deleteRange(let from, let to):
            .deleteRange(from: from.compacted(), to: to?.compacted())
        case .add(let addition): .put(key: addition.key.compacted(), value: Bytes())
        // The value may be gone at the end of the drill, like the value of a deleted key.
        case .putExpiring(let key, _, _): .delete(key: key.compacted())
        case .get, .transaction, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor,
            .contentDigest, .expire, .append, .step:
            nil
        }
    }

    /// The operations of a write whose outcome is unknown. For a transaction, these include both
    /// branches.
    var unknownOperations: [HistoryOperation] {
        (then + otherwise).compactMap { $0.action(at: nil) }.map {
            HistoryOperation(
                worker: 0, sentAt: sentAt, answeredAt: nil, action: $0, result: .unknown)
        }
    }

    /// Returns the operations that were applied. Returns nil if the outcome does not say whether
    /// the write was applied.
    func operations(
        of outcome: Outcome, in tablet: TabletID, at now: Instant
    ) -> [HistoryOperation]? {
        switch outcome {
        case .written(let version), .deleted(let version, _):
            return applied(then, version, tablet, now)
        case .transaction(let version, let succeeded, let results):
            let steps = zip(succeeded ? then : otherwise, results).filter { _, result in
                if case .conditionFailed = result { false } else { true }
            }
            return applied(steps.map(\.0), version, tablet, now)
        case .conditionFailed, .refused, .declined: return []
        case .sessionExpired, .duplicate, .notRun, .upkeep, .voted, .rangesDeleted: return nil
        }
    }

    /// Returns the steps as successful operations. Of several steps on the same key, only the last
    /// step counts.
    private func applied(
        _ steps: [Step], _ version: Timestamp, _ tablet: TabletID,
        _ now: Instant
    ) -> [HistoryOperation] {
        var keys: Set<Bytes> = []
        return steps.compactMap { $0.action(at: version) }.map { action in
            HistoryOperation(
                worker: 0, sentAt: sentAt, answeredAt: now, action: action, result: .ok,
                version: version, at: .init(tablet: tablet, version: version))
        }.reversed().filter { operation in
            operation.key.map { keys.insert($0).inserted } ?? true
        }
    }
}
