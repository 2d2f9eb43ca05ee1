/// A tablet that a transaction reads or writes, with the generation of its key range.
@usableFromInline package struct Participant: Hashable, Sendable {
    package var tablet: TabletID
    package var generation: Generation

    package init(tablet: TabletID, generation: Generation) {
        self.tablet = tablet
        self.generation = generation
    }

    fileprivate static let none = Participant(tablet: TabletID(0), generation: .none)

    fileprivate init(from reader: inout ByteReader, after previous: Participant?)
        throws(DecodingError)
    {
        tablet = try reader.identifier(TabletID.self)
        if let previous, previous.tablet >= tablet {
            throw .malformed("order of a transaction's tablets")
        }
        generation = try reader.identifier(Generation.self)
    }
}

/// The participants of a transaction, in the order of their numbers.
///
/// Most transactions have two. These need no allocation, which each replica would otherwise fetch
/// from main memory at each step of the transaction.
@usableFromInline package struct Participants: RandomAccessCollection, Hashable, Sendable {
    @usableFromInline let one: Participant
    @usableFromInline let other: Participant
    /// All participants; nil if there are exactly two.
    @usableFromInline let list: [Participant]?

    package init(_ all: [Participant]) {
        let isPair = all.count == 2
        one = isPair ? all[0] : .none
        other = isPair ? all[1] : .none
        list = isPair ? nil : all
    }

    @inlinable package var startIndex: Int { 0 }
    @inlinable package var endIndex: Int { list?.count ?? 2 }

    @inlinable package subscript(place: Int) -> Participant {
        if let list { return list[place] }
        precondition(place == 0 || place == 1, "participant \(place) of 2")
        return place == 0 ? one : other
    }

    /// A hash of the list. Votes for different lists never count together.
    package var digest: UInt64 {
        var digest = Digest()
        for participant in self {
            digest.combine(participant.tablet.rawValue)
            digest.combine(participant.generation.rawValue)
        }
        return digest.value
    }

    /// Layout: count 4 · (tablet 8 · generation 8)…
    func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(count))
        for participant in self {
            writer.identifier(participant.tablet)
            writer.identifier(participant.generation)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let count = try reader.count(
            "list of tablets", itemBytes: 16, atMost: Limits.transactionTabletsMax)
        guard count >= 2 else { throw .malformed("a vote among \(count) tablets") }
        if count == 2 {
            one = try Participant(from: &reader, after: nil)
            other = try Participant(from: &reader, after: one)
            list = nil
            return
        }
        var all: [Participant] = []
        all.reserveCapacity(count)
        for _ in 0..<count { all.append(try Participant(from: &reader, after: all.last)) }
        one = .none
        other = .none
        list = all
    }
}
