package import TenonCore

/// The orders about encryption at rest, as the directory records them. Each node follows the plan
/// by itself, also after an absence. The plan contains no secret, so tablet 1 has none to forget.
///
/// A *generation* is the ``revision`` of an order. A key is outdated if its generation is lower.
package struct EncryptionPlan: Hashable, Sendable {
    /// An order with its subject.
    package struct Deed: Hashable, Sendable {
        /// The keyspace; ``KeyspaceID/directory`` for an export or an agent.
        package var keyspace: KeyspaceID
        /// The name of the keyspace, or the receiver of keys.
        package var name: String
        package var generation: UInt64

        package init(_ keyspace: KeyspaceID, name: String, generation: UInt64) {
            (self.keyspace, self.name, self.generation) = (keyspace, name, generation)
        }

        package var time: WallTime { WallTime(milliseconds: generation) }
    }

    /// The number of destructions, of exports, and of agents that the plan remembers.
    package static let deedsMax = 1_000

    /// The cipher of new keys.
    package var cipher: Cipher
    /// Rises with each order, to at least the Unix milliseconds. So it also rises after a recovery
    /// has set tablet 1 back.
    package var revision: UInt64 = 0
    /// The last rotation of all keys.
    package var generation: UInt64 = 0
    /// The last change of the master key.
    package var masterGeneration: UInt64 = 0
    /// Later rotations of single keyspaces.
    package var rotations: [Deed] = []
    package var destructions: [Deed] = []
    package var exports: [Deed] = []
    /// The first request of each client that has fetched keys as the agent of a backup.
    package var agents: [Deed] = []

    package init(cipher: Cipher) { self.cipher = cipher }

    /// Returns the generation that the newest key of a keyspace must have.
    package func generation(of keyspace: KeyspaceID) -> UInt64 {
        rotations.last { $0.keyspace == keyspace }?.generation ?? generation
    }

    package func hasAgent(_ holder: Holder) -> Bool { agents.contains { $0.name == "\(holder)" } }

    package func isDestroyed(_ keyspace: KeyspaceID) -> Bool {
        destructions.contains { $0.keyspace == keyspace }
    }
}

extension EncryptionPlan: WireValue {
    /// Layout: cipher 1 · revision 8 · two generations 16 · rotations · destructions · exports ·
    /// agents.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(cipher.rawValue)
        for number in [revision, generation, masterGeneration] { writer.uint64(number) }
        for deeds in [rotations, destructions, exports, agents] { writer.list(deeds) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        cipher = try reader.choice("cipher")
        revision = try reader.time().milliseconds
        generation = try reader.time().milliseconds
        masterGeneration = try reader.time().milliseconds
        rotations = try reader.list("rotations", atMost: Directory.keyspacesMax)
        destructions = try reader.list("destructions", atMost: Self.deedsMax)
        exports = try reader.list("exports", atMost: Self.deedsMax)
        agents = try reader.list("agents", atMost: Self.deedsMax)
    }
}

extension EncryptionPlan.Deed: WireValue {
    /// Layout: keyspace 4 · name · generation 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(keyspace)
        name.encode(to: &writer)
        writer.uint64(generation)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspace = try reader.identifier(KeyspaceID.self)
        name = try String(from: &reader)
        generation = try reader.time().milliseconds
    }
}
