package import TenonCore
package import TenonRaft
package import TenonWire

/// The content of a stopped node's data folder, for an operator's recovery (Rule C10).
///
/// The whole content is durable, because the log was opened as at a start (Rule L3).
package struct SurvivorReport: Hashable, Sendable {
    package var cluster: ClusterID
    package var epoch: Epoch
    package var node: NodeID
    package var name: String
    /// The path of the folder when it was read. Only the operator uses this path.
    package var folder: String
    /// The last copy of the directory that the node saved. The copy may be old, or empty if the
    /// file is lost.
    package var directory: Directory
    /// The node's replicas, sorted by tablet.
    package var tablets: [Tablet]
    /// The highest tablet with a tombstone in the node's log; nil below cluster version 5.
    var lastRemoved: TabletID?
    /// The versions of the newest entries in the log of tablet 1; empty below cluster version 5.
    var directoryVersions: [Timestamp] = []
    /// The bound of ``directoryVersions``, far above the changes that a saved copy can lack.
    static let directoryVersionsMax = 4_096

    package init(
        cluster: ClusterID, epoch: Epoch, node: NodeID, name: String, folder: String,
        directory: Directory, tablets: [Tablet]
    ) {
        self.cluster = cluster
        self.epoch = epoch
        self.node = node
        self.name = name
        self.folder = folder
        self.directory = directory
        self.tablets = tablets
    }

    package func tablet(_ id: TabletID) -> Tablet? { tablets.first { $0.tablet == id } }

    /// Whether a replica still has everything that it promised to keep.
    package enum Verdict: Hashable, Sendable {
        case whole
        /// Entries or data of the store are lost. The text names the loss.
        case damaged(String)
        /// Any record of the replica may be missing, even a vote. The text names the reason.
        case suspect(String)

        package var isWhole: Bool { self == .whole }

        /// The name that commands print.
        package var name: String {
            switch self {
            case .whole: "whole"
            case .damaged: "damaged"
            case .suspect: "suspect"
            }
        }

        /// The description of the loss; empty for a whole replica.
        package var reason: String {
            switch self {
            case .whole: ""
            case .damaged(let reason), .suspect(let reason): reason
            }
        }
    }

    /// The position in a log where a term begins. Later entries have the same term until the next
    /// start.
    package struct TermStart: Hashable, Sendable {
        package var index: LogIndex
        package var term: Term

        package init(index: LogIndex, term: Term) {
            self.index = index
            self.term = term
        }
    }

    /// The state of a replica.
    package struct Tablet: Hashable, Sendable {
        package var tablet: TabletID
        /// The replica's number.
        package var replica: ReplicaID
        /// The keyspace, or 0 if the replica's record is lost. The key range is then unknown, too.
        package var keyspace: KeyspaceID
        package var lower: Bytes
        /// The end of the key range; nil for the end of the keyspace.
        package var upper: Bytes?
        package var verdict: Verdict
        /// The newest term that the replica knows.
        package var term: Term
        /// The last entry that the replica knows to be committed. Later entries may be committed,
        /// too.
        package var commit: LogIndex
        /// The version of the last command through ``commit``; zero before the first command.
        package var committedVersion: Timestamp
        /// The last entry of the log, committed or not. A lost entry counts.
        package var last: LogPosition
        /// The version of the last command in the log; zero before the first command.
        package var lastVersion: Timestamp
        /// The terms of the log, oldest first. The first element is the position after which the
        /// log begins.
        package var terms: [TermStart]
        /// The newest configuration in the log. A replica that is not whole may have none.
        package var membership: Membership?
        /// The position at which the tablet's log begins. A copy that ends earlier has no data yet.
        package var birth = LogPosition.zero
        /// The splits in the log that the replica has not applied, oldest first. The node creates
        /// its replicas of the new tablets after its next start.
        package var splits: [TabletSplit] = []
        package var transactions = SurvivorTransactions()
        /// The generation of the key range, which includes the merges in the log; 0 below logic
        /// version 4.
        package var generation = Generation.none
        /// For a witness, the copy with data that its log continues. Only ``WitnessLogs`` knows it.
        var continued: Member?

        package init(
            tablet: TabletID, replica: ReplicaID, keyspace: KeyspaceID, lower: Bytes,
            upper: Bytes?, verdict: Verdict, term: Term = .zero, commit: LogIndex = .zero,
            committedVersion: Timestamp = .zero, last: LogPosition = .zero,
            lastVersion: Timestamp = .zero, terms: [TermStart] = [], membership: Membership? = nil
        ) {
            self.tablet = tablet
            self.replica = replica
            self.keyspace = keyspace
            self.lower = lower
            self.upper = upper
            self.verdict = verdict
            self.term = term
            self.commit = commit
            self.committedVersion = committedVersion
            self.last = last
            self.lastVersion = lastVersion
            self.terms = terms
            self.membership = membership
        }

        package var lastIndex: LogIndex { last.index }
        package var lastTerm: Term { last.term }

        /// Returns the term of the entry at `index`; nil if the log does not contain the entry.
        package func term(at index: LogIndex) -> Term? {
            guard index <= last.index else { return nil }
            return terms.last { $0.index <= index }?.term
        }

        /// Returns the last index up to which this log and `other` agree.
        ///
        /// Entries with equal index and term are equal, and so are all earlier entries.
        ///
        /// If the logs share no such entry, the result is the last index before the later log
        /// begins. This index can be after the end of the other log. It is too high if the other
        /// log ends with entries that never committed, because the later log cannot show this.
        ///
        /// - Complexity: O(n²) for n terms in both logs.
        package func lastCommonIndex(with other: Tablet) -> LogIndex {
            let starts = terms.map(\.index) + other.terms.map(\.index)
            let end = min(last.index, other.last.index)
            // Between two starts, both terms stay the same. So only the last index before each
            // start matters.
            let ends = starts.filter { $0 > .zero && $0 <= end }.map(\.previous) + [end]
            let common = ends.filter { index in
                guard let term = term(at: index) else { return false }
                return term == other.term(at: index)
            }.max()
            if let common { return common }
            let first = max(terms.first?.index ?? .zero, other.terms.first?.index ?? .zero)
            return first > .zero ? first.previous : .zero
        }
    }
}
