import TenonCore

/// Keeps the known transactions of a keyspace whole in a recovery (Docs/Design/Recovery.md).
///
/// If all participants have their votes, the plan appends the missing commits. If one may lack its
/// vote, the plan cuts the other logs before their commits. A cut drops later votes, so this step
/// repeats. If a log cannot be cut, the plan cuts nothing, and lists the torn transactions.
struct KeyspaceMending {
    typealias Commit = SurvivorTransactions.Commit

    /// The commits that any survivor lists, oldest first.
    private let commits: [Commit]
    private let decisions: [TransactionID: Decision]
    private var logs: [TabletID: ChosenLog]
    private let otherPart: (Commit, TabletID) -> Part

    /// - Parameters:
    ///   - copies: all copies of the keyspace's tablets.
    ///   - logs: the logs of the recovered tablets.
    ///   - otherPart: returns the part of a participant that is not recovered.
    init(
        copies: [SurvivorReport.Tablet], logs: [TabletID: ChosenLog],
        otherPart: @escaping (Commit, TabletID) -> Part
    ) {
        let known = isPlanted(.recoveryTearsTransactions) ? [] : copies.map(\.transactions)
        commits = Set(known.flatMap(\.commits)).sorted { ($0.version, $0.id) < ($1.version, $1.id) }
        let decided = known.flatMap { zip($0.commits, $0.details?.places ?? []) }.map {
            ($0.id, Decision(version: $0.version, succeeded: $1.succeeded))
        }
        decisions = Dictionary(decided) { one, _ in one }
        self.logs = logs
        self.otherPart = otherPart
    }

    /// Cuts the logs until no transaction is torn. If that is impossible, cuts nothing.
    ///
    /// - Complexity: O(commits) for each pass. A cut concerns newer commits, so passes are few.
    mutating func cutTornTransactions() {
        let uncut = logs
        var isChanged = true
        while exchange(&isChanged, with: false) {
            for commit in commits where isTorn(commit) {
                guard cutOff(commit) else {
                    logs = uncut
                    return
                }
                isChanged = true
            }
        }
    }

    /// The transactions that may be left in only some of their tablets, oldest first.
    var torn: [TornTransaction] {
        commits.filter(isTorn).map { commit in
            let keeping = commit.tablets.filter { part(of: commit, in: $0) == .kept }
            return TornTransaction(
                version: commit.version, keeping: keeping,
                losing: commit.tablets.filter { !keeping.contains($0) })
        }
    }

    /// The recoveries of the tablets, sorted by number.
    var tablets: [RecoveryPlan.Tablet] {
        var finished: [TabletID: [Mending.Commit]] = [:]
        var dropped: [TabletID: Timestamp] = [:]
        for commit in commits {
            let decision = hasAllVotes(commit) ? decisions[commit.id] : nil
            for id in commit.tablets where part(of: commit, in: id) != .kept {
                if let decision {
                    finished[id, default: []].append(.init(id: commit.id, decision: decision))
                } else if dropped[id] == nil {
                    dropped[id] = commit.version
                }
            }
        }
        return logs.keys.sorted().compactMap {
            logs[$0]?.recovery(finishing: finished[$0] ?? [], losing: dropped[$0])
        }
    }

    private func part(of commit: Commit, in id: TabletID) -> Part {
        logs[id]?.part(of: commit) ?? otherPart(commit, id)
    }

    private func hasAllVotes(_ commit: Commit) -> Bool {
        commit.tablets.allSatisfy { [.kept, .voted].contains(part(of: commit, in: $0)) }
    }

    /// Whether one participant may have writes that another one never gets. If none has writes, the
    /// commit protocol ends the transaction alike in all of them (Rule S10).
    private func isTorn(_ commit: Commit) -> Bool {
        let parts = commit.tablets.map { part(of: commit, in: $0) }
        if parts.allSatisfy({ $0 == .kept }) { return false }
        if hasAllVotes(commit), decisions[commit.id] != nil { return false }
        return parts.contains(.kept) || parts.contains(.unknown)
    }

    /// Takes the writes of a transaction from all participants. Returns false if one keeps them.
    private mutating func cutOff(_ commit: Commit) -> Bool {
        for id in commit.tablets {
            switch part(of: commit, in: id) {
            case .kept: guard logs[id]?.cut(before: commit.id) == true else { return false }
            case .unknown: return false
            case .voted, .lost: continue
            }
        }
        return true
    }
}
