package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft

/// The leader's comparison of the digests of a tablet's replicas (Rule S5).
///
/// If a majority of the voters agrees, the replicas that differ stop serving. Without such a
/// majority, the whole tablet stops, because no node can know which data is right.
package struct DigestRound {
    package enum Verdict: Equatable {
        case undecided
        case allEqual
        /// The replicas on these nodes differ from a majority that includes the leader.
        case minority([NodeID])
        /// A majority agrees on another digest than the leader's.
        case leaderDiverged
        /// All voters have answered, and no majority agrees.
        case noMajority
    }

    /// The last applied entry that the digests cover.
    package let index: LogIndex
    /// The leader's digest.
    let digest: UInt64
    /// The number of voters with data, including the leader.
    private let voters: Int
    private var answers: [(node: NodeID, digest: UInt64)] = []
    /// The nodes of learners whose digests differ from the leader's. Learners do not count for a
    /// majority.
    private var differingLearners: [NodeID] = []

    init(index: LogIndex, digest: UInt64, voters: Int) {
        self.index = index
        self.digest = digest
        self.voters = voters
    }

    mutating func answer(_ digest: UInt64, from node: NodeID) {
        if !answers.contains(where: { $0.node == node }) { answers.append((node, digest)) }
    }

    mutating func answer(_ digest: UInt64, fromLearner node: NodeID) {
        guard digest != self.digest, !differingLearners.contains(node) else { return }
        differingLearners.append(node)
    }

    package var verdict: Verdict {
        let majority = voters / 2 + 1
        let equal = 1 + answers.filter { $0.digest == digest }.count
        let others = answers.filter { $0.digest != digest }
        let differing = others.map(\.node) + differingLearners
        if equal >= majority, !differing.isEmpty { return .minority(differing) }
        if others.isEmpty { return equal == voters ? .allEqual : .undecided }
        let agreeing = others.map { other in others.filter { $0.digest == other.digest }.count }
        if let most = agreeing.max(), most >= majority { return .leaderDiverged }
        return answers.count + 1 == voters ? .noMajority : .undecided
    }
}

extension DigestRound {
    /// Counts an answer by the role of the node's replica: voter or learner. Nodes without data of
    /// the tablet do not count.
    fileprivate mutating func count(_ digest: UInt64, from node: NodeID, of tablet: Tablet) {
        if tablet.hasVoter(on: node) {
            answer(digest, from: node)
        } else if tablet.raft.membership.learners.withData.contains(where: { $0.node == node }) {
            answer(digest, fromLearner: node)
        }
    }
}

/// A replica's content digest at a version.
package struct ContentReport {
    package internal(set) var version: Timestamp
    package internal(set) var digest: UInt64

    /// Creates a report.
    package init(version: Timestamp, digest: UInt64) {
        self.version = version
        self.digest = digest
    }
}

/// The content digests of a tablet's replicas, at the newest version for which a digest was
/// requested.
package struct ContentReports {
    private(set) var version = Timestamp.zero
    private(set) var digests: [(node: NodeID, digest: UInt64)] = []

    /// Adds a report. Reports for an older version are too late, and are ignored.
    mutating func add(_ report: ContentReport, from node: NodeID) {
        guard report.version >= version else { return }
        if report.version > version {
            version = report.version
            digests = []
        }
        digests.removeAll { $0.node == node }
        digests.append((node, report.digest))
    }
}

/// The comparisons of digests for the tablets that this node leads.
package struct DigestComparisons {
    private var rounds: [TabletID: DigestRound] = [:]
    /// Reports about the newest content digest of each tablet.
    private var contents: [TabletID: ContentReports] = [:]

    /// Begins without a round.
    package init() {}

    package func reports(of tablet: TabletID) -> ContentReports? { contents[tablet] }

    /// Counts a follower's log digest. If the report is for another entry than the last one, a new
    /// round begins. Returns nil unless this replica leads, and still has its own digest.
    package mutating func count(
        _ report: DigestReport, from node: NodeID, of tablet: Tablet
    ) -> DigestRound? {
        guard tablet.isLeader, let digest = tablet.digests.digest(at: report.index) else {
            return nil
        }
        var round =
            rounds[tablet.id].flatMap { $0.index == report.index ? $0 : nil }
            ?? DigestRound(
                index: report.index, digest: digest,
                voters: tablet.raft.membership.incoming.withData.count)
        round.count(report.digest, from: node, of: tablet)
        rounds[tablet.id] = round
        return round
    }

    /// Keeps a follower's content digest.
    package mutating func add(_ report: ContentReport, from node: NodeID, of tablet: TabletID) {
        contents[tablet, default: ContentReports()].add(report, from: node)
    }

    /// Compares the content digests of the followers with the leader's own digest. Returns nil if
    /// the digests are for different versions.
    package func contentRound(of tablet: Tablet) -> DigestRound? {
        let own = tablet.digests.content
        guard let reports = contents[tablet.id], own.version > .zero,
            reports.version == own.version
        else { return nil }
        var round = DigestRound(
            index: tablet.machine.appliedIndex, digest: own.digest,
            voters: tablet.raft.membership.incoming.withData.count)
        for (node, digest) in reports.digests { round.count(digest, from: node, of: tablet) }
        return round
    }

    package mutating func forget(_ tablet: TabletID) {
        rounds[tablet] = nil
        contents[tablet] = nil
    }
}
