package import TenonCore

/// The last changes of all replicas on a node. It lets a backup pass idle tablets without waking
/// them (Rule B12).
package struct NodeActivity: Hashable, Sendable {
    package struct Replica: Hashable, Sendable {
        package var tablet: TabletID
        package var generation: Generation
        /// The version of the last applied command.
        package var lastVersion: Timestamp
        /// A version above all changes of keys; nil while the replica has entries that it has not
        /// applied, an open transaction, or a merge.
        package var lastChange: Timestamp?
        /// The nodes of all members with data, by the replica's own log.
        package var members: [NodeID]

        package init(
            of tablet: TabletID, _ generation: Generation, lastVersion: Timestamp,
            lastChange: Timestamp?, members: [NodeID]
        ) {
            self.tablet = tablet
            self.generation = generation
            self.lastVersion = lastVersion
            self.lastChange = lastChange
            self.members = members
        }
    }

    /// The time from which the node takes the versions of new writes; zero if it is unknown.
    package var time: Timestamp
    /// The replicas with data.
    package var replicas: [Replica]

    package init(at time: Timestamp, _ replicas: [Replica]) {
        self.time = time
        self.replicas = replicas
    }
}

extension NodeActivity.Replica: WireValue {
    /// Layout: tablet 8 · generation 8 · last version 8 · (flag 1, last change 8) · count 4 · nodes.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.identifier(generation)
        writer.identifier(lastVersion)
        writer.optional(lastChange)
        writer.uint32(UInt32(members.count))
        for node in members { writer.identifier(node) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        generation = try reader.identifier(Generation.self)
        lastVersion = try reader.version()
        lastChange = try reader.optionalTimestamp()
        members = []
        for _ in 0..<(try reader.count("members", itemBytes: 4, atMost: Directory.nodesMax)) {
            members.append(try reader.identifier(NodeID.self))
        }
    }
}

extension NodeActivity: WireValue {
    /// Layout: time 8 · replicas.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(time)
        writer.list(replicas)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        time = try reader.version()
        replicas = try reader.list("replicas", atMost: Directory.tabletsMax)
    }
}
