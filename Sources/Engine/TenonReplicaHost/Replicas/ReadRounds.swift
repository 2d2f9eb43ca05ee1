package import TenonCore
import TenonDataDirectory
import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonWaiting

/// Confirms the reads of all tablets with one round for each peer (Rules C2, C15).
///
///     leader's node                                       follower's node
///     tablets a, b, c have reads ── round 7: a, b, c ──▶  compares three terms
///     a and c count this follower ◀─ answer 7: not b ───
///
/// A leader repeats a round that finds no quorum, with heartbeats of its own. So a round may be
/// lost.
///
/// Among near nodes, a tablet asks only the followers that its quorum needs. The *spare* followers
/// are asked as soon as any answer is late or a refusal.
///
/// A round also collects the promises for leases (Rule C3). A question that only renews a lease
/// waits for the node's next heartbeats, and shares their frames.
package final class ReadRounds {
    private let loop: NodeLoop
    private let peers: Peers
    private let meter: RequestMeter
    private let tablets: TabletTable
    private let idle: IdleGroups

    /// A tablet's part of a round.
    private struct Question {
        let tablet: TabletID
        let follower: ReplicaID
        let round: Raft.SharedRound
    }

    /// A round without an answer.
    private struct SentRound {
        let number: UInt64
        let questions: [Question]
        /// The time of the first question.
        let since: Instant
        /// The time from which the leaders count the promises.
        let sentAt: Instant
    }

    /// The rounds with one peer.
    private final class Line {
        let node: NodeID
        var gathered: [Question] = []
        /// The questions for which no read waits.
        var renewals: [Question] = []
        /// The rounds without an answer, oldest first.
        var sent = FIFO<SentRound>()
        var sentAt = Instant.zero
        /// The time of the first ``gathered`` question.
        var gatheredAt = Instant.zero
        /// The questions for spare followers, oldest first.
        var spare = FIFO<(question: Question, since: Instant)>()
        /// The last time at which an answer was late. Tablets prefer the other lines.
        var lateAt = Instant.zero

        /// The time of the oldest question without an answer.
        var openSince: Instant {
            sent.isEmpty ? gathered.isEmpty ? .distantFuture : gatheredAt : sent[0].since
        }

        func gather(_ question: Question, now: Instant) {
            if gathered.isEmpty { gatheredAt = now }
            gathered.append(question)
        }

        init(to node: NodeID) { self.node = node }
    }

    /// The number of unanswered rounds that a line remembers.
    private static let sentMax = 4_096
    /// The time for which questions wait for the answer of a near peer, to share the next round.
    private static let gatherSpan = TimeSpan.milliseconds(5)

    private var lines: [Line] = []
    private var lastNumber: UInt64 = 0

    /// The time at which the spare followers are asked.
    package private(set) var nextDeadline = Instant.distantFuture
    /// Memory for the followers of one tablet.
    private var followers: [(line: Line, question: Question)] = []

    init(
        _ loop: NodeLoop, _ peers: Peers, _ meter: RequestMeter, _ tablets: TabletTable,
        _ idle: IdleGroups
    ) {
        self.loop = loop
        self.peers = peers
        self.meter = meter
        self.tablets = tablets
        self.idle = idle
    }

    /// Adds the round of a leader to the next rounds with the nodes of its followers.
    func add(_ round: Raft.SharedRound, of tablet: Tablet) {
        let id = tablet.id
        let now = meter.now
        tablet.forEachSharedFollower {
            followers.append(
                (line(to: $0.node), Question(tablet: id, follower: $0.replica, round: round)))
        }
        for (line, question) in followers {
            let before = followers.count { rank(of: $0.line) < rank(of: line) }
            if !round.isUrgent {
                line.renewals.append(question)
                peers.heartbeats.hurry()
            } else if before < round.followersNeeded {
                line.gather(question, now: now)
            } else {
                line.spare.append((question, now))
            }
        }
        followers.removeAll(keepingCapacity: true)
    }

    /// Each node prefers the next higher node, so that all nodes get their share of questions.
    private func rank(of line: Line) -> (Instant, UInt32) {
        (line.lateAt, line.node.rawValue &- loop.id.rawValue)
    }

    private func askSpareFollowers(now: Instant) {
        for line in lines {
            while !line.spare.isEmpty { line.gather(line.spare.removeFirst().question, now: now) }
        }
    }

    /// Drops the spare questions that the quorums have made needless, or asks them if an answer is
    /// late.
    private func reviewSpareQuestions(now: Instant) {
        nextDeadline = .distantFuture
        guard lines.contains(where: { !$0.spare.isEmpty }) else { return }
        let oldest = lines.reduce(Instant.distantFuture) { min($0, $1.openSince) }
        for line in lines {
            while !line.spare.isEmpty, line.spare[0].since < oldest { _ = line.spare.removeFirst() }
        }
        guard oldest < .distantFuture else { return }
        guard now >= oldest + Self.gatherSpan else {
            return nextDeadline = oldest + Self.gatherSpan
        }
        for line in lines where line.openSince == oldest { line.lateAt = now }
        askSpareFollowers(now: now)
    }

    private func line(to node: NodeID) -> Line {
        for line in lines where line.node == node { return line }
        lines.removeAll { peers.heartbeats[$0.node] == nil }
        lines.append(Line(to: node))
        return lines[lines.count - 1]
    }

    private func gatherRenewals(now: Instant) {
        for line in lines {
            for question in line.renewals { line.gather(question, now: now) }
            line.renewals.removeAll(keepingCapacity: true)
        }
    }

    /// Sends the gathered questions, at the end of a turn and before the node's heartbeats.
    package func send(now: Instant) {
        if now >= peers.heartbeats.pace.next { gatherRenewals(now: now) }
        reviewSpareQuestions(now: now)
        for line in lines where !line.gathered.isEmpty {
            guard idle.isHeard(line.node, now: now), peers.acceptsPromises(of: line.node)
            else {
                askSpareFollowers(now: now)
                loop.wantTurn()
                line.gathered = []
                line.sent = FIFO()
                line.lateAt = now
                continue
            }
            let mayWait = !line.sent.isEmpty && now < line.sentAt + Self.gatherSpan
            if mayWait, peers.roundTrips[line.node] == .zero { continue }
            line.sentAt = now
            while line.gathered.count > ReadRound.groupsMax {
                send(Array(line.gathered.prefix(ReadRound.groupsMax)), on: line)
                line.gathered.removeFirst(ReadRound.groupsMax)
            }
            send(exchange(&line.gathered, with: []), on: line)
        }
    }

    private func send(_ questions: [Question], on line: Line) {
        lastNumber += 1
        let groups = questions.map {
            ReadRound.Group(
                tablet: $0.tablet, receiver: $0.follower, term: $0.round.term,
                wantsPromise: $0.round.wantsPromise)
        }
        let round = ReadRound(
            boot: peers.identity.boot, epoch: peers.identity.epoch, number: lastNumber,
            groups: groups)
        peers.send(.readRound(round), to: line.node)
        if line.sent.count == Self.sentMax { _ = line.sent.removeFirst() }
        line.sent.append(
            SentRound(
                number: lastNumber, questions: questions, since: line.gatheredAt,
                sentAt: line.sentAt))
    }

    /// Answers the round of a peer. A promise changes no timer, so no replica needs a visit.
    package func answer(_ round: ReadRound, of node: NodeID, now: Instant) {
        guard peers.isFormed, round.epoch == peers.identity.epoch, peers.acceptsPromises(of: node)
        else {
            return
        }
        var answer = ReadRoundAnswer(boot: round.boot, number: round.number, refused: [])
        for group in round.groups {
            if tablets.peek(group.tablet)?.confirm(group, now: now) == true { continue }
            reached(.sharedRoundRefused)
            answer.refused.append(group.tablet)
        }
        peers.send(.readRoundAnswer(answer), to: node)
    }

    /// Passes the answer of a peer to the leaders that have asked.
    package func heard(_ answer: ReadRoundAnswer, from node: NodeID) {
        guard answer.boot == peers.identity.boot else { return }
        let line = line(to: node)
        let refused = answer.refused.isEmpty ? nil : Set(answer.refused)
        while let number = line.sent.first?.number, number <= answer.number {
            let sent = line.sent.removeFirst()
            // The answer says nothing about the tablets of an earlier round, which was lost.
            if number < answer.number || refused != nil { askSpareFollowers(now: meter.now) }
            guard number == answer.number else { continue }
            for question in sent.questions where refused?.contains(question.tablet) != true {
                tablets.confirmed(
                    question.round, of: question.tablet, by: question.follower, sentAt: sent.sentAt)
            }
            reached(.readsSharedRound)
        }
    }
}
