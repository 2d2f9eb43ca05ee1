/// A replica of a tablet, with its node.
package struct Member: Hashable, Sendable {
    package var replica: ReplicaID
    package var node: NodeID
    /// Whether the replica is a witness: it votes and keeps the log, but stores no data (Rule C7).
    /// The role of a replica never changes. Another role needs a new replica with a new number.
    package var isWitness: Bool

    package init(replica: ReplicaID, node: NodeID, isWitness: Bool = false) {
        self.replica = replica
        self.node = node
        self.isWitness = isWitness
    }

    package static let encodedBytes = 8 + 4

    /// Layout: replica 8 · node 4. The role is encoded elsewhere: a list of members has role flags
    /// after each member, and a configuration has its own flags.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(replica)
        writer.identifier(node)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        replica = try reader.identifier(ReplicaID.self)
        node = try reader.identifier(NodeID.self)
        isWitness = false
    }

    /// Layout (1 byte): bit 0 witness, all other bits 0.
    package var roleFlags: UInt8 { isWitness ? 1 : 0 }

    /// Sets the role from its flags.
    ///
    /// - Throws: `unknownKind` if this software does not know the role.
    package mutating func take(roleFlags flags: UInt8) throws(DecodingError) {
        guard flags <= 1 else { throw .unknownKind(field: "role flags", value: UInt64(flags)) }
        isWitness = flags == 1
    }
}

extension [Member] {
    /// The largest number of members of a Raft group.
    package static var countMax: Int { 64 }

    /// The bit of the encoded count that marks a list with role flags.
    private static var rolesBit: UInt32 { 1 << 31 }

    /// The members, sorted by replica number.
    package var inOrder: [Member] { sorted { $0.replica < $1.replica } }

    /// The members that store data.
    package var withData: [Member] { filter { !$0.isWitness } }

    /// Layout: count 4 · 12 bytes for each member. If the list contains a witness, bit 31 of the
    /// count is set, and role flags 1 follow each member.
    package func encode(to writer: inout ByteWriter) {
        let hasRoles = contains(where: \.isWitness)
        writer.uint32(UInt32(count) | (hasRoles ? [Member].rolesBit : 0))
        for member in self {
            member.encode(to: &writer)
            if hasRoles { writer.uint8(member.roleFlags) }
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self = []
        let head = try reader.uint32()
        let hasRoles = head & [Member].rolesBit != 0
        let count = Int(head & ~[Member].rolesBit)
        guard count <= [Member].countMax else {
            throw .tooLong(field: "members", count: count, bound: [Member].countMax)
        }
        for _ in 0..<count {
            var member = try Member(from: &reader)
            if hasRoles { try member.take(roleFlags: reader.uint8()) }
            append(member)
        }
        guard !hasRoles || contains(where: \.isWitness) else {
            throw .malformed("roles of members none of which is a witness")
        }
    }
}
