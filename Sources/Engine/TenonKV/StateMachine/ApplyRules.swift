import TenonCore

/// The rules of applying an entry that differ among the cluster versions up to 6 (Rule S6).
///
/// No node proposes an entry below version 6, but the logs of a migrated cluster still have such
/// entries. Replicas stop at different indexes, so each replica applies an entry by the rules of
/// the entry's own version, and all get the same outcome. None of these answers may ever change.
struct ApplyRules {
    private let version: ClusterVersion

    /// Returns the rules for entries that name `version`.
    init(of version: ClusterVersion) { self.version = version }

    // MARK: From version 2 on

    /// Whether a command must lie inside the tablet when it is applied. Before, a range could reach
    /// beyond the tablet, and the part inside was deleted.
    var checksBounds: Bool { version != .migrated }

    /// Whether the repeated outcomes of an entry count towards the bound for its answers.
    var boundsRepeatedAnswers: Bool { version != .migrated }

    /// Whether an entry with too many answers still runs the steps that return no value.
    var allowsEmptyAnswersInFullEntry: Bool { version != .migrated }

    /// Whether a write from ahead of the tablet's time can be sent again. Before, it was refused.
    var postponesEarlyWrites: Bool { version != .migrated }

    // MARK: From version 4 on

    /// Whether each expiry also gets a ``LifetimeRow``. A tablet adopts the other expiries later.
    var recordsTTLRows: Bool { version >= .ttlRows }

    /// Whether the command `expire` also tidies the expiries that are not due.
    var tidiesExpiries: Bool { version >= .ttlRows }

    // MARK: From version 5 on

    /// Whether a vote lists the tablets that must vote.
    var listsVoters: Bool { version >= .rangeTransactions }

    /// Whether the session of a range deletion records the deleted range (Rule M4).
    var recordsDeletedRanges: Bool { version >= .rangeTransactions }

    /// Whether a repeated prepare gets no vote if a split has taken some of its keys.
    var withholdsSplitVotes: Bool { version >= .rangeTransactions }

    /// Whether a crowded session table accepts only writes near the tablet's time (Rule Q6).
    var limitsLeadOfSessions: Bool { version >= .rangeTransactions }

    /// Whether a deletion that a merge copies also ends the TTL of its key (Rule M8).
    var endsTTLsOfMergedDeletions: Bool { version >= .rangeTransactions }

    /// Whether a flush record may state that the tablet has adopted all expiries.
    var storesAdoption: Bool { version >= .rangeTransactions }

    // MARK: From version 6 on

    /// Whether a write is refused if another write has used its idempotency key (Rule S3).
    var refusesReusedKeys: Bool { version >= .pagedTables }
}

extension StateMachine {
    /// The rules of the entry that is being applied, or was applied last.
    var rules: ApplyRules { ApplyRules(of: logic) }
}
