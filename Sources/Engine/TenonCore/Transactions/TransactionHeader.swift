/// The identity of a transaction over tablets: the client and the sequence number of its session.
@usableFromInline package struct TransactionID: Hashable, Comparable, Sendable {
    @usableFromInline package var client: ClientID
    @usableFromInline package var sequence: SequenceNumber

    package init(_ session: Session) {
        client = session.client
        sequence = session.sequence
    }

    @inlinable package static func == (left: TransactionID, right: TransactionID) -> Bool {
        left.sequence == right.sequence && left.client == right.client
    }

    @inlinable package static func < (left: TransactionID, right: TransactionID) -> Bool {
        (left.client.high, left.client.low, left.sequence)
            < (right.client.high, right.client.low, right.sequence)
    }

    /// Layout: client 16 · sequence 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(client)
        writer.identifier(sequence)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        client = try reader.identifier(ClientID.self)
        sequence = try reader.identifier(SequenceNumber.self)
    }
}

/// The facts about a transaction that all its participants share (Rule S10).
package struct TransactionHeader: Hashable, Sendable {
    package var id: TransactionID
    /// The first issue of the transaction's session (Rule S3).
    package var firstIssue: Timestamp
    /// The time of the first attempt. Later attempts keep this time, so they get older.
    package var age: Timestamp
    package var participants: Participants

    package init(_ session: Session, age: Timestamp, participants: Participants) {
        id = TransactionID(session)
        firstIssue = session.firstIssue
        self.age = age
        self.participants = participants
    }

    /// The session of the transaction. Its mark is zero, so it lets a tablet forget no write.
    package var session: Session {
        Session(
            client: id.client, sequence: id.sequence, firstIssue: firstIssue,
            lowWaterMark: SequenceNumber(0))
    }

    /// Layout: id 24 · first issue 8 · age 8 · participants.
    package func encode(to writer: inout ByteWriter) {
        id.encode(to: &writer)
        writer.identifier(firstIssue)
        writer.identifier(age)
        participants.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        id = try TransactionID(from: &reader)
        firstIssue = try reader.identifier(Timestamp.self)
        age = try reader.identifier(Timestamp.self)
        participants = try Participants(from: &reader)
    }
}
