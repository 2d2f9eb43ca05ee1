package import TenonCore
import TenonKV
import TenonRaft
import TenonReplica

/// The transactions over tablets that a survivor's replica knows, at the end of its log (Rule S10).
package struct SurvivorTransactions: Hashable, Sendable {
    /// A transaction for which all participants have voted yes.
    package struct Commit: Hashable, Sendable {
        package var id: TransactionID
        package var version: Timestamp
        package var tablets: [TabletID]
    }

    /// The largest number of commits that a report keeps for a replica.
    static let commitsMax = 100_000

    /// The lowest vote of the transactions that may be open; nil if there is none.
    package private(set) var lowestVote: Timestamp?
    /// The newest commits that the store remembers or the log contains, oldest first.
    package private(set) var commits: [Commit] = []
    /// Nil for a witness, and in a report below cluster version 7.
    var details: Details?

    package init() {}

    /// Reads the transactions from a replica's state, and from all entries of its log. Afterwards,
    /// the state machine may have applied these entries.
    init(_ replica: StoppedReplica, _ entries: [Entry], isWitness: Bool) throws(DecodingError) {
        let machine = replica.machine
        var walk = LogWalk(machine.standingEvents)
        for entry in entries where entry.kind == .commands {
            try walk.take(entry, isApplied: !isWitness && entry.index <= machine.appliedIndex)
        }
        let all = walk.committed.values.sorted { ($0.version, $0.id) < ($1.version, $1.id) }
        commits = all.suffix(SurvivorTransactions.commitsMax)
        lowestVote = walk.votes.values.min()
        guard !isWitness else { return }
        let unapplied = entries.filter { $0.index > machine.appliedIndex }
        var details = Details(places: commits.compactMap { walk.places[$0.id] })
        details.forgotten = Self.forgotten(by: replica, unapplied, all.dropLast(commits.count))
        details.lastFixed =
            unapplied.last { $0.kind == .configuration || $0.changesKeys }?.index
            ?? machine.appliedIndex
        let exact = walk.votes.isEmpty ? nil : Self.openVotes(of: replica, after: unapplied)
        let open = exact ?? walk.votes.map { Vote(id: $0.key, version: $0.value) }
        details.open = open.sorted { $0.id < $1.id }
        lowestVote = open.map(\.version).min()
        self.details = details
    }

    /// Returns the bounds of the commits that neither the store nor the log names, and of
    /// `omitted`.
    private static func forgotten(
        by replica: StoppedReplica, _ unapplied: [Entry], _ omitted: ArraySlice<Commit>
    ) -> ForgottenCommits {
        let machine = replica.machine
        let hasWholeLog = replica.base.index == .zero && machine.generation <= .first
        var forgotten = hasWholeLog ? ForgottenCommits() : machine.forgottenCommits
        for entry in unapplied where MergeStep(entry)?.isLast == true {
            forgotten.raiseFloor(to: CommandBatch.stamps(of: entry.payload)?.last ?? .newest)
        }
        for commit in omitted {
            for other in commit.tablets where other != machine.tablet {
                forgotten.note(commit.version, with: other)
            }
        }
        return forgotten
    }

    /// Applies `entries`, to learn which prepares are open. Returns nil if an entry needs a running
    /// node, or if the replica is damaged.
    private static func openVotes(of replica: StoppedReplica, after entries: [Entry]) -> [Vote]? {
        guard replica.base.index <= replica.machine.appliedIndex, replica.difference == nil,
            !entries.contains(where: \.changesKeys), (try? entries.forEach(replica.apply)) != nil
        else { return nil }
        return replica.machine.standingEvents.compactMap { event in
            guard case .voted(let header, let vote) = event else { return nil }
            return Vote(id: header.id, version: vote.version)
        }
    }

    /// Adds the transactions of the copy that a witness's log continues. The copy knows which votes
    /// through `version` are open.
    mutating func add(_ copy: SurvivorTransactions, through version: Timestamp) {
        let later = lowestVote.map { max($0, version.next) }
        lowestVote = [later, copy.lowestVote].compactMap(\.self).min()
        commits = Set(commits + copy.commits).sorted { ($0.version, $0.id) < ($1.version, $1.id) }
    }

    /// Layout: lowest vote 8 (0 = none) · count 4 · (id 24 · version 8 · tablets)…
    func encode(to writer: inout ByteWriter) {
        writer.identifier(lowestVote ?? .zero)
        writer.uint32(UInt32(commits.count))
        for commit in commits {
            commit.id.encode(to: &writer)
            writer.identifier(commit.version)
            writer.tablets(commit.tablets)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let vote = try reader.identifier(Timestamp.self)
        lowestVote = vote == .zero ? nil : vote
        let count = try reader.count(
            "commits", itemBytes: 36, atMost: SurvivorTransactions.commitsMax)
        for _ in 0..<count {
            commits.append(
                Commit(
                    id: try TransactionID(from: &reader),
                    version: try reader.identifier(Timestamp.self),
                    tablets: try reader.tablets("participants")))
        }
    }
}

extension Entry {
    /// Whether the entry belongs to a split or a merge.
    fileprivate var changesKeys: Bool { kind == .split || MergeStep(self) != nil }
}

/// Follows the steps of transactions through a log, without applying the entries.
///
/// A prepare counts as a yes vote, although the tablet may have declined it. So ``votes`` can have
/// too many transactions, but never too few.
private struct LogWalk {
    private(set) var votes: [TransactionID: Timestamp] = [:]
    private(set) var committed: [TransactionID: SurvivorTransactions.Commit] = [:]
    private(set) var places: [TransactionID: SurvivorTransactions.Place] = [:]
    private var participants: [TransactionID: [TabletID]] = [:]

    init(_ standing: [TransactionEvent]) {
        for event in standing {
            switch event {
            case .voted(let header, let vote): note(header, votedAt: vote.version)
            case .committed(let header, let decision):
                note(header, votedAt: nil)
                commit(header.id, decision.version, at: .init(succeeded: decision.succeeded))
            case .declined, .aborted: continue
            }
        }
    }

    /// - Parameter isApplied: whether the replica's state contains the effect of the entry.
    mutating func take(_ entry: Entry, isApplied: Bool) throws(DecodingError) {
        let batch = try CommandBatch(payload: entry.payload)
        var commands = batch.commandReaders()
        var version = batch.base
        while let bytes = try commands.next() {
            defer { version = version.advanced(by: 1) }
            var reader = ByteReader(bytes)
            // The state machine refuses an unreadable command too, so that command has no effect.
            guard let command = try? Command(from: &reader),
                case .step(let step) = command.operation
            else { continue }
            switch (step, command.session) {
            case (.prepare(let prepare), let session?):
                note(prepare.header(session), votedAt: isApplied ? nil : version)
            case (.commit(let id, let decision), _):
                let place = SurvivorTransactions.Place(
                    index: entry.index, version: batch.base, succeeded: decision.succeeded)
                commit(id, decision.version, at: place)
            case (.abort(let id), _) where !isApplied: votes[id] = nil
            default: continue
            }
        }
    }

    private mutating func note(_ header: TransactionHeader, votedAt version: Timestamp?) {
        participants[header.id] = header.participants.map(\.tablet)
        if committed[header.id] == nil, votes[header.id] == nil { votes[header.id] = version }
    }

    /// Notes a commit. Only its first entry has an effect.
    private mutating func commit(
        _ id: TransactionID, _ version: Timestamp, at place: SurvivorTransactions.Place
    ) {
        votes[id] = nil
        guard let tablets = participants[id], committed[id] == nil else { return }
        committed[id] = SurvivorTransactions.Commit(id: id, version: version, tablets: tablets)
        places[id] = place
    }
}
