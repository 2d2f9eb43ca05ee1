import TenonCore
import TenonPeerWire

/// A leader's knowledge of one transaction: the votes while it is open, and then the participants
/// that have the commit (Rule S10).
struct VoteTally {
    /// The participants with which a tablet exchanges messages.
    enum Route: Equatable {
        /// All participants.
        case direct
        /// All participants, for which this tablet collects the votes and the commits.
        case collecting
        /// Only the collector.
        case through(ParticipantSet)
    }

    let header: TransactionHeader
    let name: TransactionName
    /// All participants but this tablet.
    let others: ParticipantSet
    private(set) var route: Route
    /// The tablet's own vote, or the commit.
    private var own: Decision
    private(set) var isCommitted = false
    /// All votes so far.
    private var votes: Decision
    /// The participants whose vote is missing. After the commit: that may lack the commit.
    private(set) var missing: ParticipantSet
    /// The participants that are known to have the commit.
    private var confirmed: ParticipantSet = []
    /// Whether a participant was deleted before its vote arrived. The transaction then aborts, but
    /// only when all others have answered without a commit (Rule C10).
    private var hasLostVote = false
    /// Whether the commit or the abort is on its way to the log.
    private(set) var isDecided = false
    /// The start of the present stage.
    private(set) var since: Instant
    var sentAt: Instant
    var repetition: UInt8 = 0
    var isDemanded = false

    init(
        _ header: TransactionHeader, at tablet: TabletID, _ own: Decision, _ route: Route,
        now: Instant
    ) {
        self.header = header
        name = TransactionName(of: header)
        self.route = route
        others = ParticipantSet(of: header) { $0 != tablet }
        self.own = own
        votes = own
        missing = others
        since = now
        sentAt = now
    }

    var standing: TransactionMessage.Standing { isCommitted ? .committed(own) : .yes(own) }

    /// Whether all participants have the commit.
    var isSettled: Bool { isCommitted && missing.isEmpty }

    /// The participants that must hear of this tablet's vote or commit, without having asked.
    var listeners: ParticipantSet {
        switch route {
        case .direct: others
        case .collecting: []
        case .through(let collector): collector
        }
    }

    /// The participants that a question asks.
    var awaited: ParticipantSet {
        if case .through(let collector) = route { collector } else { missing }
    }

    /// Stops relying on another tablet as the collector.
    mutating func bypassCollector() {
        guard case .through = route, !isPlanted(.collectorAwaited) else { return }
        reached(.collectorBypassed)
        route = .direct
    }

    /// Notes that this tablet's log has the commit.
    mutating func commit(_ decision: Decision, now: Instant) {
        own = decision
        isCommitted = true
        missing = others.subtracting(confirmed)
        isDecided = false
        isDemanded = false
        repetition = 0
        since = now
        sentAt = now
    }

    /// Takes the statement of another participant. Returns the step that it decides.
    mutating func take(_ standing: TransactionMessage.Standing, from tablet: TabletID)
        -> CommitStep?
    {
        let sender = ParticipantSet(of: header) { $0 == tablet }
        guard !sender.isEmpty else { return nil }
        // The directory may have answered for a collector that no longer exists.
        if route == .through(sender), standing == .gone || standing == .deleted {
            bypassCollector()
        }
        switch (standing, isCommitted) {
        case (.committed, true), (.gone, true):
            missing.subtract(
                isPlanted(.commitSettledEarly) && route == .collecting ? others : sender)
        case (.settled, true): missing = []
        case (.committed(let decision), false):
            confirmed.formUnion(sender)
            return decide(.commit(name.id, decision.joined(with: own)))
        case (.unanimous(let decision), false):
            return decide(.commit(name.id, decision.joined(with: own)))
        case (.yes(let vote), false):
            votes = votes.joined(with: vote)
            return count(isPlanted(.unanimityAssumed) && route == .collecting ? others : sender)
        case (.deleted, false):
            if isPlanted(.lostVoteCountsAsNo) { return decide(.abort(name.id)) }
            hasLostVote = hasLostVote || !missing.isDisjoint(with: sender)
            return count(sender)
        case (.no, false): return decide(.abort(name.id))
        case (.yes, true), (.unanimous, true), (.no, true), (.deleted, true), (.gone, false),
            (.settled, false):
            break
        }
        return nil
    }

    private mutating func count(_ voter: ParticipantSet) -> CommitStep? {
        missing.subtract(voter)
        guard missing.isEmpty else { return nil }
        return decide(hasLostVote ? .abort(name.id) : .commit(name.id, votes))
    }

    private mutating func decide(_ step: CommitStep) -> CommitStep? {
        exchange(&isDecided, with: true) ? nil : step
    }
}

extension TransactionHeader {
    /// The participant that collects the votes; nil for two participants, which tell each other.
    /// The choice depends on the transaction, so that all tablets share the work.
    var collector: TabletID? {
        guard participants.count > 2 else { return nil }
        let number = id.client.low &+ id.sequence.rawValue
        return participants[Int(number % UInt64(participants.count))].tablet
    }
}

/// Some participants of a transaction, with one bit for each place in its header.
struct ParticipantSet: OptionSet {
    var rawValue: UInt64

    init(rawValue: UInt64) { self.rawValue = rawValue }

    init(of header: TransactionHeader, where isMember: (TabletID) -> Bool) {
        let count = header.participants.count
        precondition(count <= UInt64.bitWidth, "a set of \(count) participants")
        rawValue = 0
        for index in 0..<count where isMember(header.participants[index].tablet) {
            rawValue |= 1 << index
        }
    }

    func forEachTablet(of header: TransactionHeader, _ body: (TabletID) -> Void) {
        var rest = rawValue
        while rest != 0 {
            body(header.participants[rest.trailingZeroBitCount].tablet)
            rest &= rest - 1
        }
    }
}
