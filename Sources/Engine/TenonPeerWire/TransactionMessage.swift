package import TenonCore
import TenonWire

/// A transaction with one list of participants. Votes for different lists never count together.
package struct TransactionName: Hashable, Sendable {
    package let id: TransactionID
    package let participantsDigest: UInt64

    package init(of header: TransactionHeader) {
        id = header.id
        participantsDigest = header.participants.digest
    }

    /// Layout: id 24 · digest 8.
    fileprivate func encode(to writer: inout ByteWriter) {
        id.encode(to: &writer)
        writer.uint64(participantsDigest)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        id = try TransactionID(from: &reader)
        participantsDigest = try reader.uint64()
    }
}

/// A message from the leader of one participant of a transaction to another (Rule S10).
///
/// A message only states facts of logs. So it may be lost, repeated or late.
package struct TransactionMessage: Hashable, Sendable {
    /// The sender's part in the transaction, or its knowledge of all parts.
    package enum Standing: Hashable, Sendable {
        /// The sender has voted yes, and does not know the outcome.
        case yes(Decision)
        /// The sender has voted no, or has aborted.
        case no
        case committed(Decision)
        /// The sender has committed, and has forgotten the transaction.
        case gone
        /// The sender no longer exists, and its vote is unknown.
        case deleted
        /// All participants have voted yes.
        case unanimous(Decision)
        /// All participants have the commit.
        case settled
    }

    /// The reaction that the sender wants.
    package enum Demand: UInt8, Hashable, Sendable {
        case none = 0
        /// The receiver answers if it has voted.
        case answer = 1
        /// The receiver answers in any case. Without a vote, it votes no.
        case vote = 2
        /// The receiver answers only with a no.
        case objection = 3
    }

    package var name: TransactionName
    /// The facts that a receiver needs for a no vote. Nil in a *brief* message.
    package var header: TransactionHeader?
    package var from: TabletID
    package var to: TabletID
    package var standing: Standing
    package var demand: Demand
    /// The number of earlier messages that got no answer. Repetitions take other routes.
    package var repetition: UInt8
    /// The node of the sending leader.
    package var origin = NodeID(0)

    /// Creates a brief message.
    package init(
        _ name: TransactionName, from: TabletID, to: TabletID, standing: Standing, demand: Demand,
        repetition: UInt8
    ) {
        self.name = name
        self.from = from
        self.to = to
        self.standing = standing
        self.demand = demand
        self.repetition = repetition
    }

    /// Returns the receiver's answer, in the same form.
    package func answer(_ standing: Standing) -> TransactionMessage {
        var answer = self
        answer.from = to
        answer.to = from
        answer.standing = standing
        answer.demand = .none
        return answer
    }

    /// Layout: header or name · from 8 · to 8 · demand 1 · repetition 1 · origin 4 · standing 1 ·
    /// decision.
    func encode(to writer: inout ByteWriter) {
        if let header { header.encode(to: &writer) } else { name.encode(to: &writer) }
        writer.identifier(from)
        writer.identifier(to)
        writer.uint8(demand.rawValue)
        writer.uint8(repetition)
        writer.identifier(origin)
        switch standing {
        case .yes(let vote):
            writer.uint8(1)
            vote.encode(to: &writer)
        case .no: writer.uint8(2)
        case .committed(let decision):
            writer.uint8(3)
            decision.encode(to: &writer)
        case .gone: writer.uint8(4)
        case .deleted: writer.uint8(5)
        case .unanimous(let decision):
            writer.uint8(6)
            decision.encode(to: &writer)
        case .settled: writer.uint8(7)
        }
    }
}

extension TransactionMessage {
    init(from reader: inout ByteReader, isBrief: Bool) throws(DecodingError) {
        if isBrief {
            name = try TransactionName(from: &reader)
        } else {
            let whole = try TransactionHeader(from: &reader)
            name = TransactionName(of: whole)
            header = whole
        }
        from = try reader.identifier(TabletID.self)
        to = try reader.identifier(TabletID.self)
        demand = try reader.choice("demand")
        repetition = try reader.uint8()
        origin = try reader.identifier(NodeID.self)
        switch try reader.uint8() {
        case 1: standing = .yes(try Decision(from: &reader))
        case 2: standing = .no
        case 3: standing = .committed(try Decision(from: &reader))
        case 4: standing = .gone
        case 5: standing = .deleted
        case 6: standing = .unanimous(try Decision(from: &reader))
        case 7: standing = .settled
        case let kind: throw .unknownKind(field: "standing", value: UInt64(kind))
        }
        guard from != to, isBrief || names(from) && names(to) else {
            throw .malformed("a vote between tablets \(from) and \(to), which take no part")
        }
    }

    private func names(_ tablet: TabletID) -> Bool {
        header?.participants.contains { $0.tablet == tablet } ?? false
    }
}
