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

    package init(
        tablet: TabletID, among participants: [Participant], _ decision: Decision, results: [Result]
    ) {
        self.tablet = tablet
        participantsDigest = participants.digest
        participantCount = participants.count
        self.decision = decision
        self.results = results
    }

    /// Whether the vote stands for all participants, which a merge has made one tablet (Rule M4).
    package var isWhole: Bool { participantCount == 1 }

    /// Returns the whole vote if both votes are those of the two participants; nil otherwise.
    package func completed(by other: Vote) -> Vote? {
        guard participantCount == 2, participantsDigest == other.participantsDigest,
            tablet != other.tablet
        else { return nil }
        var whole = self
        (whole.tablet, whole.participantCount) = (TabletID(0), 1)
        whole.decision = decision.joined(with: other.decision)
        whole.results =
            results(at: whole.decision.version) + other.results(at: whole.decision.version)
        return whole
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
    func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.uint64(participantsDigest)
        writer.uint8(UInt8(participantCount))
        decision.encode(to: &writer)
        writer.uint32(UInt32(results.count))
        for item in results {
            writer.uint16(item.place)
            item.result.encode(to: &writer)
        }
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
    }
}
