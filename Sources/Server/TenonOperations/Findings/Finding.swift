import TenonText
package import TenonWire

/// A problem of the cluster, with its cause and the next steps.
///
/// The status, the console, the metrics and the auditor's report show the same findings. They
/// decide by the ``kind``, never by the text.
package struct Finding: Hashable, Sendable {
    /// The effect of a finding, the worst first.
    package enum Severity: String, CaseIterable, Sendable {
        /// A keyspace takes no writes.
        case stopped
        /// A keyspace serves, but lacks copies, misses its policy, or may have a second primary.
        case atRisk
        /// A node, a backup or a standby has a problem.
        case warning
    }

    /// The cause of a finding.
    package enum Kind: Hashable, CaseIterable, Sendable {
        case noMajority, noSecondSite, disksFull, disksStalled, copiesUnusable
        case noLeader, noTime, notStarted, restoring, quotaReached
        case tooFewCopies, policyMissed, moveBlocked
        case nodeSilent, nodeSlow, linkMissing, replicaDamaged, faultInjection
        case clockWrong, clockStopped, timeAhead
        case backupDamaged, backupLate
        case promotionUnfinished, deposed, windowOpen, standbyBehind, standbyDiffers
        /// A warning of a node about itself or the rules.
        case node(NodeWarning.Kind)

        package static let allCases: [Kind] =
            [
                .noMajority, .noSecondSite, .disksFull, .disksStalled, .copiesUnusable, .noLeader,
                .noTime, .notStarted, .restoring, .quotaReached, .tooFewCopies, .policyMissed,
                .moveBlocked, .nodeSilent, .nodeSlow, .linkMissing, .replicaDamaged,
                .faultInjection, .clockWrong, .clockStopped, .timeAhead, .backupDamaged,
                .backupLate, .promotionUnfinished, .deposed, .windowOpen, .standbyBehind,
                .standbyDiffers,
            ] + NodeWarning.Kind.allCases.filter { $0 != .quota }.map(Kind.node)
    }

    package let kind: Kind
    /// The names of the affected keyspaces; empty for a warning.
    package var keyspaces: [String] = []
    /// The names of the nodes that cause the problem.
    package var nodes: [String] = []
    let reason: String
    /// The next steps. A step that can lose data comes last.
    package var remedies: [Remedy] = []

    /// The problem for people.
    package var text: String { keyspaces.isEmpty ? reason : "\(keyspaces.listed): \(reason)" }

    var json: JSON {
        [
            "kind": .string(kind.name), "severity": .string(kind.severity.rawValue),
            "keyspaces": .strings(keyspaces), "nodes": .strings(nodes), "text": .string(text),
            "next": .array(remedies.map(\.json)), "runbook": .string(kind.runbook),
        ]
    }
}

extension Finding.Kind {
    /// The name in JSON and in metrics.
    var name: String {
        guard case .node(let kind) = self else { return "\(self)" }
        return "\(kind)"
    }

    package var severity: Finding.Severity {
        switch self {
        case .noMajority, .noSecondSite, .disksFull, .disksStalled, .copiesUnusable, .noLeader,
            .noTime, .notStarted, .restoring, .quotaReached, .promotionUnfinished, .deposed:
            .stopped
        case .tooFewCopies, .policyMissed, .moveBlocked, .windowOpen: .atRisk
        case .nodeSilent, .nodeSlow, .linkMissing, .replicaDamaged, .faultInjection, .clockWrong,
            .clockStopped, .timeAhead, .backupDamaged, .backupLate, .standbyBehind, .standbyDiffers,
            .node:
            .warning
        }
    }

    /// Whether a failure has stopped the keyspace, and not a restore, a quota or a change of roles.
    var isOutage: Bool {
        severity == .stopped && self != .restoring && self != .quotaReached && !concernsPair
    }

    /// Whether the finding is a problem of the ``PairState``.
    package var concernsPair: Bool {
        switch self {
        case .promotionUnfinished, .deposed, .windowOpen, .standbyBehind, .standbyDiffers: true
        default: false
        }
    }

    /// The anchor of a section in `Docs/Guides/Runbooks.md`.
    var runbook: String {
        switch self {
        case .noMajority, .noSecondSite, .disksFull, .disksStalled, .copiesUnusable, .noTime,
            .notStarted:
            "a-keyspace-is-stopped"
        case .noLeader, .node(.transaction): "a-tablet-has-no-leader"
        case .restoring: "a-restore-is-unfinished"
        case .quotaReached, .node(.quota): "a-keyspace-is-almost-full"
        case .tooFewCopies, .policyMissed, .node(.acknowledgement): "a-keyspace-has-no-spare"
        case .moveBlocked: "a-move-does-not-end"
        case .nodeSilent: "a-node-is-down"
        case .nodeSlow, .node(.diskStalled): "a-node-is-sick"
        case .linkMissing: "leaders-change-often"
        case .replicaDamaged: "data-is-damaged"
        case .faultInjection: "fault-injection-is-enabled"
        case .clockWrong, .clockStopped: "a-clock-is-wrong"
        case .timeAhead: "the-cluster-time-is-ahead"
        case .backupDamaged: "a-backup-is-damaged"
        case .backupLate: "a-backup-is-old"
        case .promotionUnfinished: "a-promotion-is-unfinished"
        case .deposed, .windowOpen: "the-old-primary-needs-a-fail-back"
        case .standbyBehind: "the-standby-is-behind"
        case .standbyDiffers: "the-standby-differs"
        case .node(.predictedFailure): "a-disk-is-slow"
        case .node(.diskFull): "a-disk-fills-up"
        case .node(.memory): "memory-is-short"
        case .node(.masterKey): "a-master-key-fails"
        case .node(.backupKey): "no-stored-key-opens-a-backup"
        case .node(.certificate): "a-certificate-expires"
        case .node(.auditLog): "audit-events-are-lost"
        case .node(.plainBackups), .node(.coreDumps), .node(.duties), .node(.lockout),
            .node(.assumedHold), .node(.volatileDisk), .node(.unknown):
            "a-node-warns-of-a-setting"
        }
    }
}
