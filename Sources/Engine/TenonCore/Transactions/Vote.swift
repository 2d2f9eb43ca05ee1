/// A tablet's yes vote, as the client gets it (Rule S10).
///
/// The tablet does not know whether the conditions of other tablets hold. So the vote has the
/// results of both lists of steps.
package struct Vote: Hashable, Sendable {
    /// The result of a step, with the step's number in the whole transaction.
    package struct Result: Hashable, Sendable {
        package var place: UInt16
        package var result: OperationResult

        package init(place: UInt16, result: OperationResult) {
            self.place = place
            self.result = result
        }
    }

    /// The tablet that has voted. After a split, the new tablet repeats the vote of the old tablet.
    package var tablet: TabletID
    /// The hash of the list of participants for which the tablet has voted.
    package var participantsDigest: UInt64
    package var participantCount: Int
    package var decision: Decision
    package var results: [Result]
    /// The participants whose votes this vote contains, in rising order (Rule M4). The list is
    /// empty if there are two participants, and before ``ClusterVersion/rangeTransactions``.
    package private(set) var voters: [TabletID] = []

    package init(
        tablet: TabletID, among participants: Participants, _ decision: Decision, results: [Result]
    ) {
        self.tablet = tablet
        participantsDigest = participants.digest
        participantCount = participants.count
        self.decision = decision
        self.results = results
    }

    /// Whether the vote stands for all participants, which a merge has made one tablet (Rule M4).
    package var isWhole: Bool { participantCount == 1 }

    /// Whether merges have kept every other vote that this vote has met.
    package var survivesMerges: Bool { participantCount == 2 || !voters.isEmpty }

    /// Whether an answer has space for the vote.
    package var isWithinBounds: Bool {
        let bytes = results.reduce(0) { $0 + ($1.result.storedValue?.bytes.count ?? 0) }
        return voters.isEmpty && results.count <= Limits.transactionOperationsMax
            || results.count < Limits.transactionOperationsMax
                && bytes <= Limits.transactionBytesMax
    }

    /// Lets merges join this new vote with others, if it has space for the list of voters.
    package mutating func listVoters() {
        if participantCount > 2, results.count < Limits.transactionOperationsMax {
            voters = [tablet]
        }
    }

    /// Returns the vote that a merged tablet keeps instead of two votes that are not whole.
    package func joined(with other: Vote) -> Vote {
        // Of two different lists of participants, neither gets all votes.
        guard participantsDigest == other.participantsDigest, survivesMerges else { return self }
        guard other.survivesMerges else { return other }
        guard !voters.isEmpty || tablet != other.tablet else { return self }
        var both = self
        both.decision = decision.joined(with: other.decision)
        both.voters = Set(voters + other.voters).sorted()
        both.results = results(at: both.decision.version) + other.results(at: both.decision.version)
        if !voters.isEmpty || !both.isWithinBounds {
            // Both votes can contain the same voter, or parts of the same range deletion.
            var places: Set<UInt16> = []
            both.results = both.results.filter { places.insert($0.place).inserted }
        }
        if voters.isEmpty || both.voters.count >= participantCount {
            (both.tablet, both.participantCount, both.voters) = (TabletID(0), 1, [])
        }
        return both
    }

    /// Returns the results, in which the transaction's own writes have their final `version`.
    package func results(at version: Timestamp) -> [Result] {
        mapValues {
            $0.version == decision.version ? StoredValue(bytes: $0.bytes, version: version) : $0
        }.results
    }

    /// Returns the vote with `change` applied to each value. A vote without values is not copied.
    package func mapValues(_ change: (StoredValue) -> StoredValue) -> Vote {
        guard results.contains(where: { $0.result.storedValue != nil }) else { return self }
        return mapResults { $0.mapValue(change) }
    }

    /// Returns the vote with `change` applied to each result.
    package func mapResults(_ change: (OperationResult) -> OperationResult) -> Vote {
        var vote = self
        for place in results.indices { vote.results[place].result = change(results[place].result) }
        return vote
    }

    /// Layout: tablet 8 · digest 8 · participants 1 · decision 9 · count 4 · (place 2 · result)…
    ///
    /// The voters are a last result with the place 65,535, which older clients ignore. It has a
    /// value with the version zero and the bytes (tablet 8)…
    func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.uint64(participantsDigest)
        writer.uint8(UInt8(participantCount))
        decision.encode(to: &writer)
        let items = voters.isEmpty ? results : results + [encodedVoters]
        writer.uint32(UInt32(items.count))
        for item in items {
            writer.uint16(item.place)
            item.result.encode(to: &writer)
        }
    }

    private var encodedVoters: Result {
        var writer = ByteWriter()
        for voter in voters { writer.identifier(voter) }
        let value = StoredValue(bytes: Bytes(writer.take()), version: .zero)
        return Result(place: .max, result: .value(value))
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        participantsDigest = try reader.uint64()
        participantCount = Int(try reader.uint8())
        decision = try Decision(from: &reader)
        results = []
        let count = try reader.count(
            "results", itemBytes: 3, atMost: Limits.transactionOperationsMax)
        for _ in 0..<count {
            let place = try reader.uint16()
            results.append(Result(place: place, result: try OperationResult(from: &reader)))
        }
        guard results.last?.place == .max, case .value(let value?) = results.last?.result,
            value.version == .zero
        else { return }
        results.removeLast()
        var list = ByteReader(value.bytes)
        repeat {
            voters.append(try list.identifier(TabletID.self))
        } while !list.isAtEnd && voters.count < Limits.transactionTabletsMax
        try list.finish()
    }
}
