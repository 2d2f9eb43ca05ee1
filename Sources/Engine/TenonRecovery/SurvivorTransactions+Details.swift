import TenonCore
import TenonKV

extension SurvivorTransactions {
    /// The facts with which a plan finishes or cuts transactions, and proves that none is torn.
    struct Details: Hashable, Sendable {
        /// The place of each of ``SurvivorTransactions/commits``.
        var places: [Place] = []
        /// The transactions that may be open at the end of the log, sorted by id.
        var open: [Vote] = []
        /// The bounds of all commits that the report does not list.
        var forgotten = ForgottenCommits()
        /// The last entry that no recovery can cut: the store has it, or it changes the tablet's
        /// members or keys.
        var lastFixed = LogIndex.zero
    }

    /// The entry that has a commit.
    struct Place: Hashable, Sendable {
        /// The entry's index; zero if only the store remembers the commit.
        var index = LogIndex.zero
        /// The entry's first version.
        var version = Timestamp.zero
        /// Whether the conditions of the transaction have held.
        var succeeded: Bool
    }

    struct Vote: Hashable, Sendable {
        var id: TransactionID
        var version: Timestamp
    }
}

extension SurvivorTransactions.Details {
    /// Layout:
    ///
    ///     (index 8 · version 8 · succeeded 1) for each commit · open count 4 ·
    ///     (id 24 · version 8)… · forgotten commits · last fixed 8
    func encode(to writer: inout ByteWriter) {
        for place in places {
            writer.identifier(place.index)
            writer.identifier(place.version)
            writer.flag(place.succeeded)
        }
        writer.uint32(UInt32(open.count))
        for vote in open {
            vote.id.encode(to: &writer)
            writer.identifier(vote.version)
        }
        forgotten.encode(to: &writer)
        writer.identifier(lastFixed)
    }

    init(from reader: inout ByteReader, commitCount: Int) throws(DecodingError) {
        for _ in 0..<commitCount {
            places.append(
                SurvivorTransactions.Place(
                    index: try reader.identifier(LogIndex.self),
                    version: try reader.identifier(Timestamp.self),
                    succeeded: try reader.flag("succeeded")))
        }
        for _ in 0..<(try reader.count("open transactions", itemBytes: 32)) {
            open.append(
                SurvivorTransactions.Vote(
                    id: try TransactionID(from: &reader),
                    version: try reader.identifier(Timestamp.self)))
        }
        forgotten = try ForgottenCommits(from: &reader)
        lastFixed = try reader.identifier(LogIndex.self)
    }
}
