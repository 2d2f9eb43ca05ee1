package import TenonCore

/// The client's part in one attempt of a transaction over tablets (Rule S10).
///
/// The client sends each of ``prepares`` to its tablet, all with the same session, and reports the
/// outcomes. Votes never change, so the client may repeat a prepare any number of times.
package struct TransactionRun: Sendable {
    /// The end of an attempt.
    package enum Ending: Hashable, Sendable {
        /// The transaction has run. The outcome is that of a transaction on one tablet.
        case committed(Outcome)
        /// The attempt has not run, and never will. The client may try again with a new session.
        case lost
        /// The attempt has not run, and another attempt would fail for the same reason.
        case refused(reason: String)
        /// A tablet no longer knows its vote, or has not voted.
        case unknown
    }

    /// The reason why a transaction cannot run over its tablets.
    package enum Obstacle: Error, Hashable, Sendable {
        case tooManyTablets(Int)
        /// The caller knows no tablet for a key, or only one tablet for all keys.
        case noTablet
    }

    /// The part of each participant, in the order of the participants.
    package private(set) var prepares: [(participant: Participant, prepare: Prepare)] = []
    private let stepCounts: (then: Int, otherwise: Int)
    private var votes: [Vote] = []
    /// One bit for each of ``prepares`` that has no outcome yet.
    private var unanswered: UInt64 = 0

    /// Divides a transaction whose keys lie in at least two tablets.
    ///
    /// - Parameters:
    ///   - age: the time of the first attempt.
    ///   - parts: cuts a range at the borders of tablets.
    package init(
        _ transaction: Transaction, age: Timestamp, holder: (Bytes) -> Participant?,
        parts: (KeyInterval) -> [KeyInterval] = { [$0] }
    ) throws(Obstacle) {
        stepCounts = (transaction.then.count, transaction.else.count)
        prepares.reserveCapacity(2)
        for condition in transaction.conditions {
            let index = try findOrAddPart(of: holder(condition.key), age: age)
            prepares[index].prepare.part.conditions.append(condition)
        }
        for range in transaction.scanned.flatMap(parts) {
            let index = try findOrAddPart(of: holder(range.lower), age: age)
            prepares[index].prepare.part.scanned.append(range)
        }
        for (place, step) in transaction.allSteps.enumerated() {
            guard let range = step.deletedRange else {
                try add(step, at: place, to: step.key.flatMap(holder), age: age)
                continue
            }
            let cut = parts(range)
            guard cut.count <= Limits.transactionTabletsMax else {
                throw .tooManyTablets(cut.count)
            }
            for part in cut {
                let step = Operation.deleteRange(from: part.lower, to: part.upper)
                try add(step, at: place, to: holder(part.lower), age: age)
            }
        }
        guard prepares.count <= Limits.transactionTabletsMax else {
            throw .tooManyTablets(prepares.count)
        }
        guard prepares.count >= 2 else { throw .noTablet }
        let participants = prepares.indices.map { prepares[$0].participant }
        for place in prepares.indices { prepares[place].prepare.participants = participants }
        unanswered = (1 << prepares.count) - 1
    }

    private mutating func add(
        _ step: Operation, at place: Int, to participant: Participant?, age: Timestamp
    ) throws(Obstacle) {
        let index = try findOrAddPart(of: participant, age: age)
        if place < stepCounts.then {
            prepares[index].prepare.part.then.append(step)
        } else {
            prepares[index].prepare.part.else.append(step)
        }
        prepares[index].prepare.places.append(UInt16(place))
    }

    /// Returns the index of a participant in ``prepares``. A new participant gets an empty part.
    private mutating func findOrAddPart(of participant: Participant?, age: Timestamp)
        throws(Obstacle) -> Int
    {
        guard let participant else { throw .noTablet }
        var index = 0
        while index < prepares.count, prepares[index].participant.tablet < participant.tablet {
            index += 1
        }
        if index < prepares.count, prepares[index].participant == participant { return index }
        let empty = Prepare(
            age: age, participants: [], part: Transaction(conditions: [], then: []), places: [])
        prepares.insert((participant, empty), at: index)
        return index
    }

    /// Takes the outcome of the prepare for `tablet`.
    ///
    /// - Returns: the end of the attempt; nil while it depends on other tablets.
    package mutating func take(_ outcome: Outcome, from tablet: TabletID) -> Ending? {
        let place = prepares.indices.first { prepares[$0].participant.tablet == tablet }
        guard let place, unanswered & (1 << place) != 0 else { return nil }
        unanswered ^= 1 << place
        switch outcome {
        case .declined: return .lost
        case .refused(let reason): return .refused(reason: reason)
        // The same session has run on a single tablet, which was split since.
        case .transaction: return .committed(outcome)
        case .voted(let vote):
            // A tablet votes once. So after a split, neither list of participants gets all votes.
            if votes.contains(where: { $0.participantsDigest != vote.participantsDigest }) {
                return .lost
            }
            votes.reserveCapacity(prepares.count)
            votes.append(vote)
            if vote.isWhole || voterCount == vote.participantCount {
                return TransactionRun.commit(votes, beginningWith: vote.decision, stepCounts)
            }
        default: break
        }
        guard unanswered == 0 else { return nil }
        // The keys of the missing voter are in a tablet that repeats another vote, and so casts none.
        return votes.count == prepares.count && votes.allSatisfy(\.survivesMerges)
            ? .lost : .unknown
    }

    /// The number of participants that have voted. After a split, two tablets repeat the same vote.
    /// After a merge, a tablet has several votes (Rule M4).
    private var voterCount: Int {
        if votes.first?.participantCount == 2 {
            return votes.allSatisfy { $0.tablet == votes[0].tablet } ? 1 : 2
        }
        return Set(votes.flatMap(\.voters) + votes.map(\.tablet)).count
    }

    /// Returns the end of an attempt that was sent as a single write, because one tablet has all
    /// keys. After a merge, this tablet answers with the votes of earlier requests (Rule M4).
    package static func ending(of transaction: Transaction, answeredBy outcome: Outcome) -> Ending {
        switch outcome {
        case .declined: .lost
        case .voted(let vote) where vote.isWhole:
            commit(
                [vote], beginningWith: vote.decision,
                (transaction.then.count, transaction.else.count))
        // The merges would have joined the votes of all participants.
        case .voted(let vote): vote.survivesMerges ? .lost : .unknown
        default: .committed(outcome)
        }
    }

    private static func commit(
        _ votes: [Vote], beginningWith first: Decision, _ stepCounts: (then: Int, otherwise: Int)
    ) -> Ending {
        let decision = votes.reduce(first) { $0.joined(with: $1.decision) }
        let places =
            decision.succeeded
            ? 0..<stepCounts.then : stepCounts.then..<stepCounts.then + stepCounts.otherwise
        var results = [OperationResult?](repeating: nil, count: places.count)
        for vote in votes {
            for item in vote.results(at: decision.version) where places.contains(Int(item.place)) {
                results[Int(item.place) - places.lowerBound] = item.result
            }
        }
        let ordered = results.compactMap { $0 }
        // Results are missing only if the session belongs to another transaction.
        guard ordered.count == places.count else { return .unknown }
        return .committed(
            .transaction(version: decision.version, succeeded: decision.succeeded, results: ordered)
        )
    }
}
