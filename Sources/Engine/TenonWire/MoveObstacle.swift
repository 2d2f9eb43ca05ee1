package import TenonCore

/// The reason why tablets of a keyspace do not get the replicas that they need (Rule R7).
///
/// The directory's leader records the obstacles.
package struct MoveObstacle: Hashable, Sendable {
    /// The kind of an obstacle. A client keeps a kind that it does not know.
    package struct Cause: Hashable, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// No working node can take a replica without lowering what the tablet survives.
        package static let noNode = Cause(rawValue: 1)
        /// The nodes that fit lack the space for a replica.
        package static let noSpace = Cause(rawValue: 2)
        /// Too few voters work to commit a change of members.
        package static let noQuorum = Cause(rawValue: 3)
        /// The new replica on ``MoveObstacle/node`` does not advance.
        package static let noProgress = Cause(rawValue: 4)
        /// A new tablet has no leader yet, because too few of its first members answer.
        package static let notStarted = Cause(rawValue: 5)
    }

    /// The largest number of obstacles in the directory.
    package static let keptMax = 64

    package var cause: Cause
    package var keyspace: KeyspaceID
    /// The node whose replica cannot leave or arrive; 0 if the obstacle concerns no single node.
    package var node: NodeID
    /// The first tablet with this obstacle.
    package var tablet: TabletID
    /// The number of tablets with this obstacle.
    package var tablets: Int

    package init(
        _ cause: Cause, keyspace: KeyspaceID, node: NodeID, tablet: TabletID, tablets: Int = 1
    ) {
        self.cause = cause
        self.keyspace = keyspace
        self.node = node
        self.tablet = tablet
        self.tablets = tablets
    }
}

extension MoveObstacle: WireValue {
    /// Layout: cause 1 · keyspace 4 · node 4 · tablet 8 · tablet count 4.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(cause.rawValue)
        writer.identifier(keyspace)
        writer.identifier(node)
        writer.identifier(tablet)
        writer.uint32(UInt32(clamping: tablets))
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        cause = Cause(rawValue: try reader.uint8())
        keyspace = try reader.identifier(KeyspaceID.self)
        node = try reader.identifier(NodeID.self)
        tablet = try reader.identifier(TabletID.self)
        tablets = Int(try reader.uint32())
    }
}
