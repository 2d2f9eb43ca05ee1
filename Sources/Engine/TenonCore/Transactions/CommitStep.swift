/// A command of the commit protocol for transactions over tablets (Rule S10).
///
/// Clients send `prepare`. Only a tablet's leader proposes the other steps.
package enum CommitStep: Hashable, Sendable {
    /// Asks for the tablet's vote. A yes vote locks the keys of the tablet's part.
    case prepare(Prepare)
    /// Writes the values of an open transaction, and releases its locks.
    case commit(TransactionID, Decision)
    /// Releases the locks of an open transaction.
    case abort(TransactionID)
    /// Votes no for good, unless the tablet has voted already.
    case refuse(TransactionHeader)
    /// Deletes a remembered commit, which all other participants have.
    case forget(TransactionID)
}

/// The result of yes votes: of a single vote, or of the votes of all participants.
package struct Decision: Hashable, Sendable {
    /// The highest version of the votes. The transaction writes all its values at this version.
    package var version: Timestamp
    /// Whether the conditions of all voters hold, so that the list `then` runs.
    package var succeeded: Bool

    package init(version: Timestamp, succeeded: Bool) {
        self.version = version
        self.succeeded = succeeded
    }

    /// Returns the result of the votes of both decisions together.
    package func joined(with other: Decision) -> Decision {
        Decision(version: max(version, other.version), succeeded: succeeded && other.succeeded)
    }

    /// Layout: version 8 · succeeded 1.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(version)
        writer.flag(succeeded)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        version = try reader.identifier(Timestamp.self)
        guard version > .zero, version.rawValue < Limits.numberBound else {
            throw .malformed("version \(version) of a vote")
        }
        succeeded = try reader.flag("succeeded")
    }
}

/// The part of a transaction that belongs to one tablet.
package struct Prepare: Hashable, Sendable {
    /// The time of the transaction's first attempt.
    package var age: Timestamp
    package var participants: [Participant]
    /// The conditions and the steps on this tablet's keys.
    package var part: Transaction
    /// The number of each step in the whole transaction. Both lists count `then` before `else`.
    package var places: [UInt16]

    package init(age: Timestamp, participants: [Participant], part: Transaction, places: [UInt16]) {
        self.age = age
        self.participants = participants
        self.part = part
        self.places = places
    }

    /// Returns the header of the transaction that a client sends with `session`.
    package func header(_ session: Session) -> TransactionHeader {
        TransactionHeader(session, age: age, participants: Participants(participants))
    }

    /// Layout: age 8 · participants · transaction · place 2 for each step.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(age)
        Participants(participants).encode(to: &writer)
        part.encode(to: &writer)
        for place in places { writer.uint16(place) }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        age = try reader.identifier(Timestamp.self)
        participants = Array(try Participants(from: &reader))
        part = try Transaction(from: &reader)
        places = []
        places.reserveCapacity(part.then.count + part.else.count)
        for _ in 0..<part.then.count + part.else.count { places.append(try reader.uint16()) }
    }
}

extension CommitStep {
    var kind: CommandKind {
        switch self {
        case .prepare: .prepare
        case .commit: .commit
        case .abort: .abort
        case .refuse: .refuse
        case .forget: .forget
        }
    }

    func encodeBody(to writer: inout ByteWriter) {
        switch self {
        case .prepare(let prepare): prepare.encode(to: &writer)
        case .commit(let id, let decision):
            id.encode(to: &writer)
            decision.encode(to: &writer)
        case .abort(let id), .forget(let id): id.encode(to: &writer)
        case .refuse(let header): header.encode(to: &writer)
        }
    }

    /// Reads the body of a command of this kind.
    package init(kind: CommandKind, from reader: inout ByteReader) throws(DecodingError) {
        switch kind {
        case .prepare: self = .prepare(try Prepare(from: &reader))
        case .commit:
            self = .commit(try TransactionID(from: &reader), try Decision(from: &reader))
        case .abort: self = .abort(try TransactionID(from: &reader))
        case .refuse: self = .refuse(try TransactionHeader(from: &reader))
        case .forget: self = .forget(try TransactionID(from: &reader))
        default: throw .unknownKind(field: "step of a commit", value: UInt64(kind.rawValue))
        }
    }
}
