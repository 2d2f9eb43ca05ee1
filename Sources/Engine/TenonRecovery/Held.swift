import TenonCore
import TenonKV
import TenonRaft

/// A survivor's copy of a tablet.
struct Held {
    let node: NodeID
    let copy: SurvivorReport.Tablet
}

extension [SurvivorReport] {
    /// Returns the survivors' copies of a tablet.
    func copies(of id: TabletID) -> [Held] {
        compactMap { report in report.tablet(id).map { Held(node: report.node, copy: $0) } }
    }
}

extension [Held] {
    /// The copy with the highest position. If several copies have this position, the lowest node
    /// number wins. So equal reports give equal plans.
    var newest: Held? {
        self.max { ($0.copy.last, $1.node) < ($1.copy.last, $0.node) }
    }
}

extension SurvivorReport.Tablet {
    /// Whether the replica is a witness, according to its own log.
    var isWitness: Bool { membership?.isWitness(replica) ?? false }

    /// Whether a tablet can continue from this copy. A witness needs the data of another copy.
    var hasData: Bool { verdict.isWhole && (!isWitness || continued != nil) && !awaitsData }

    /// The bounds of the commits that the report does not list; nil if there are no known bounds.
    var forgottenCommits: ForgottenCommits? {
        guard hasData else { return nil }
        if let details = transactions.details { return details.forgotten }
        let listsAll =
            terms.first?.index == .zero
            && transactions.commits.count < SurvivorTransactions.commitsMax
        return listsAll ? ForgottenCommits() : nil
    }

    /// Whether the replica is empty until a snapshot arrives. The empty copy of a voter can be
    /// complete, because a tablet begins without entries.
    private var awaitsData: Bool {
        last < birth || last.index == .zero && !(membership?.isVoter(replica) ?? false)
    }

    var keys: KeyInterval { KeyInterval(lower: lower, upper: upper) }

    func member(on node: NodeID) -> Member {
        Member(replica: replica, node: node, isWitness: isWitness)
    }
}
