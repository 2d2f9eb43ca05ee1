import TenonCore
import TenonPeerWire

/// The votes of other participants that arrive before this tablet has voted (Rule S10).
///
/// They save a question and its answer. So the loss of an early vote only costs time.
struct EarlyVotes {
    typealias Vote = (voter: TabletID, standing: TransactionMessage.Standing)

    /// The votes for one transaction. Two participants need no allocation.
    struct Votes {
        fileprivate let participantsDigest: UInt64
        fileprivate let since: Instant
        private let first: Vote
        private var later: [Vote] = []

        fileprivate init(_ message: TransactionMessage, now: Instant) {
            participantsDigest = message.name.participantsDigest
            since = now
            first = (message.from, message.standing)
        }

        fileprivate mutating func add(_ vote: Vote) {
            guard later.count < Limits.transactionTabletsMax, first != vote,
                !later.contains(where: { $0 == vote })
            else { return }
            later.append(vote)
        }

        fileprivate var hasNo: Bool {
            first.standing == .no || later.contains { $0.standing == .no }
        }

        func forEach(_ body: (Vote) -> Void) {
            body(first)
            for vote in later { body(vote) }
        }
    }

    /// The time for which a vote is kept. By then, the voter demands this tablet's vote.
    private static let lifetime = VoteExchange.patience
    /// The number of transactions, above which further votes are dropped (Rule S9).
    private static let transactionsMax = 1_024

    private var table = SlotTable<TransactionID, Votes>()
    private var nextSweep = Instant.zero

    /// Keeps the yes or the no of a message.
    mutating func add(_ message: TransactionMessage, now: Instant) {
        removeOld(now: now)
        if let slot = slot(of: message.name) {
            table[slot].add((message.from, message.standing))
        } else if table.count < EarlyVotes.transactionsMax {
            table.findOrAdd(message.name.id, Votes(message, now: now))
        }
    }

    /// Whether another participant has voted no.
    func hasNo(for name: TransactionName) -> Bool {
        slot(of: name).map { table[$0].hasNo } ?? false
    }

    /// Removes and returns the votes for a transaction.
    mutating func take(for name: TransactionName, now: Instant) -> Votes? {
        removeOld(now: now)
        return slot(of: name).map { table.remove(at: $0) }
    }

    private func slot(of name: TransactionName) -> Int? {
        guard let slot = table.slot(of: name.id),
            table[slot].participantsDigest == name.participantsDigest
                || isPlanted(.earlyVoteFitsAnyList)
        else { return nil }
        return slot
    }

    private mutating func removeOld(now: Instant) {
        guard now >= nextSweep else { return }
        nextSweep = now + EarlyVotes.lifetime
        for slot in table.slots.reversed() where now >= table[slot].since + EarlyVotes.lifetime {
            table.remove(at: slot)
        }
    }
}
