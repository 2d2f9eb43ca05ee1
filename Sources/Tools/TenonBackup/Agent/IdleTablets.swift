import TenonClient
import TenonCore
import TenonWire

/// The tablets that a round need not read, because none of their replicas has a new change
/// (Rule B12). A read would cost each of them a log entry.
///
/// A write is first in the log of its leader, with a version from that node's time. So if each member
/// has applied its log, and its time has passed the round, no write up to the round can follow.
/// Only a clock that steps back breaks this. Therefore the next read of such a tablet begins earlier.
struct IdleTablets: Sendable {
    /// The answers of the nodes at one moment.
    struct Survey: Sendable {
        fileprivate var nodes: [NodeID: NodeActivity] = [:]
        /// The last change of each tablet whose members have all answered, and are settled.
        fileprivate var settled: [Participant: Timestamp] = [:]

        /// A version above all acknowledged writes of the settled tablets; nil without an answer.
        var present: Timestamp? {
            nodes.values.flatMap { [$0.time] + $0.replicas.map(\.lastVersion) }.max()
        }

        func isSettled(_ tablet: TabletDescriptor) -> Bool { settled[tablet.participant] != nil }
    }

    /// The number of tablets from which a survey costs less than their reads.
    private static let tabletsMin = 16
    /// The time by which the nodes must have passed a round. Their agreed time wavers by less.
    private static let margin = TimeSpan.milliseconds(100)
    /// The longest wait for this time.
    private static let waitMax = TimeSpan.milliseconds(700)
    /// More than the largest step back that the agreed clock follows (Rule S2).
    private static let overlap = TimeSpan.seconds(15)

    /// The version of the last round that has read each tablet.
    private var readThrough: [Participant: Timestamp] = [:]
    /// The tablets that the present round passes.
    private var passed: Set<Participant> = []
    /// Whether this agent or an earlier one may have passed a tablet.
    private var isInUse = false

    /// Asks the nodes of a large cluster. The survey of a small one is empty.
    static func survey(_ directory: Directory, of source: any BackupSource) async throws -> Survey {
        guard isWorthwhile(directory) else { return Survey() }
        return try await survey(directory.nodes.filter { !$0.isWitness }.map(\.id), of: source)
    }

    private static func isWorthwhile(_ directory: Directory) -> Bool {
        directory.tablets.count >= tabletsMin && directory.logic.inForce >= .safeDefaults
    }

    private static func survey(_ nodes: [NodeID], of source: any BackupSource) async throws
        -> Survey
    {
        let answers = try await nodes.map(width: max(1, nodes.count)) {
            try? await source.activity(of: $0)
        }
        var survey = Survey()
        var replicas: [TabletID: [NodeID: NodeActivity.Replica]] = [:]
        for (node, answer) in zip(nodes, answers) {
            guard let answer, answer.time > .zero else { continue }
            survey.nodes[node] = answer
            for replica in answer.replicas {
                replicas[replica.tablet, default: [:]][node] = replica
            }
        }
        for (tablet, all) in replicas {
            let generations = Set(all.values.map(\.generation))
            let changes = all.values.compactMap(\.lastChange)
            let isComplete = all.values.allSatisfy {
                !$0.members.isEmpty && $0.members.allSatisfy { all[$0] != nil }
            }
            guard isComplete, generations.count == 1, changes.count == all.count,
                let generation = generations.first
            else { continue }
            survey.settled[Participant(tablet: tablet, generation: generation)] = changes.max()
        }
        return survey
    }

    /// Finds the tablets that the round at `through` passes.
    ///
    /// - Parameter first: the survey from before the choice of `through`.
    mutating func begin(
        at through: Timestamp, in directory: Directory, after first: Survey,
        of source: any BackupSource
    ) async throws {
        passed = []
        isInUse = isInUse || Self.isWorthwhile(directory)
        guard !unchanged(in: first).isEmpty, let earliest = first.nodes.values.map(\.time).min()
        else { return }
        let due = through.wallTime.later(by: Self.margin)
        let lead = max(due, earliest.wallTime).milliseconds - earliest.wallTime.milliseconds
        try await Task.sleep(for: min(.milliseconds(Int(lead) + 10), Self.waitMax).duration)
        let second = try await Self.survey(Array(first.nodes.keys), of: source)
        guard second.nodes.values.allSatisfy({ $0.time.wallTime >= due }) else { return }
        passed = unchanged(in: second)
    }

    private func unchanged(in survey: Survey) -> Set<Participant> {
        Set(
            survey.settled.filter { tablet, change in
                readThrough[tablet].map { change <= $0 } ?? false
            }.keys)
    }

    /// Whether a tablet has no changes above `after`.
    func passes(_ tablet: TabletDescriptor, after: Timestamp) -> Bool {
        passed.contains(tablet.participant) && readThrough[tablet.participant] ?? .newest <= after
    }

    /// Returns the version from which to read a tablet whose chain ends at `after`.
    func start(of tablet: TabletDescriptor, after: Timestamp) -> Timestamp {
        guard isInUse, !isPlanted(.backupMissesLateWrite) else { return after }
        let read = readThrough[tablet.participant] ?? .zero
        return min(after, max(read, after.earlier(by: Self.overlap)))
    }

    /// Notes the tablets that a round has read, after its manifest is written.
    mutating func end(_ round: Manifest, in directory: Directory) {
        guard isInUse else { return }
        let parts = Dictionary(
            grouping: round.parts.filter { $0.through == round.through }, by: \.keyspace)
        var next: [Participant: Timestamp] = [:]
        for tablet in directory.tablets {
            let isCovered = parts[tablet.keyspace, default: []].contains {
                tablet.keys.clipped(to: $0.keys) == tablet.keys
            }
            let isRead = isCovered && !passed.contains(tablet.participant)
            next[tablet.participant] = isRead ? round.through : readThrough[tablet.participant]
        }
        readThrough = next
    }
}

extension TabletDescriptor {
    fileprivate var participant: Participant { Participant(tablet: id, generation: generation) }
}
