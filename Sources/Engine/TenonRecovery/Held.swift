import TenonCore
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

    /// Whether the report has every transaction that the replica has ever committed.
    var listsAllCommits: Bool {
        hasData && terms.first?.index == .zero
            && transactions.commits.count < SurvivorTransactions.commitsMax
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
