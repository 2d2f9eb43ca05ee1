package import TenonCore
import TenonWire

/// A message from the leader of one participant of a transaction to another (Rule S10).
///
/// A message only states facts of its sender's log. So it may be lost, repeated or late.
package struct TransactionMessage: Hashable, Sendable {
    /// The sender's part in the transaction.
    package enum Standing: Hashable, Sendable {
        /// The sender has voted yes, and does not know the outcome.
        case yes(Decision)
        /// The sender has voted no, or has aborted.
        case no
        case committed(Decision)
        /// The sender has committed, and has forgotten the transaction.
        case gone
        /// The sender no longer exists, and its vote is unknown. Needs ``LogicVersion/aging``.
        case deleted
    }

    /// The reaction that the sender wants.
    package enum Demand: UInt8, Hashable, Sendable {
        case none = 0
        /// The receiver answers if it has voted.
        case answer = 1
        /// The receiver answers in any case. Without a vote, it votes no.
        case vote = 2
    }

    package var header: TransactionHeader
    package var from: TabletID
    package var to: TabletID
    package var standing: Standing
    package var demand: Demand
    /// The number of earlier messages that got no answer. Repetitions take other routes.
    package var repetition: UInt8
    /// The node of the sending leader.
    package var origin = NodeID(0)

    package init(
        header: TransactionHeader, from: TabletID, to: TabletID, standing: Standing, demand: Demand,
        repetition: UInt8, origin: NodeID = NodeID(0)
    ) {
        (self.header, self.from, self.to) = (header, from, to)
        (self.standing, self.demand, self.repetition) = (standing, demand, repetition)
        self.origin = origin
    }

    /// Layout: header · from 8 · to 8 · demand 1 · repetition 1 · origin 4 · standing 1 · decision.
    func encode(to writer: inout ByteWriter) {
        header.encode(to: &writer)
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
        }
    }
}

extension TransactionMessage {
    init(from reader: inout ByteReader) throws(DecodingError) {
        header = try TransactionHeader(from: &reader)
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
        case let kind: throw .unknownKind(field: "standing", value: UInt64(kind))
        }
        let tablets = header.participants.lazy.map(\.tablet)
        guard from != to, tablets.contains(from), tablets.contains(to) else {
            throw .malformed("a vote between tablets \(from) and \(to), which take no part")
        }
    }
}
