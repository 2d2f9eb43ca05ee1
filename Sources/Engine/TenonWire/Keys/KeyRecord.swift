package import TenonCore

/// A data key, with the data that it encrypts.
package struct KeyRecord: Hashable, Sendable {
    package static let materialBytes = 32
    /// The longest list of keys. Such a list fits into a frame.
    package static let listMax = 40_000

    package var id: KeyID
    package var cipher: Cipher
    package var keyspace: KeyspaceID
    /// The name of the keyspace. Only the keys of backups have one.
    package var name: String
    /// The generation of the ``EncryptionPlan`` for which the key was created.
    package var generation: UInt64
    /// Empty after the destruction of the key.
    package var material: Secret
    package var isExported = false

    package init(
        id: KeyID, cipher: Cipher, keyspace: KeyspaceID, name: String = "", generation: UInt64 = 0,
        material: Secret
    ) {
        (self.id, self.cipher, self.keyspace) = (id, cipher, keyspace)
        (self.name, self.generation, self.material) = (name, generation, material)
    }

    package var hasMaterial: Bool { material != .empty }
}

extension [KeyRecord] {
    /// Returns the key for new backups of a keyspace; nil if there is none.
    package func newest(of keyspace: KeyspaceID) -> KeyRecord? {
        lazy.filter { $0.keyspace == keyspace && $0.hasMaterial }
            .max { ($0.generation, $0.id) < ($1.generation, $1.id) }
    }
}

extension KeyRecord: WireValue {
    /// Layout: ID 4 · cipher 1 · keyspace 4 · name · generation 8 · material · exported 1.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(id)
        writer.uint8(cipher.rawValue)
        writer.identifier(keyspace)
        writer.lengthPrefixed(name)
        writer.uint64(generation)
        writer.lengthPrefixed(material.revealed)
        writer.flag(isExported)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        id = try reader.identifier(KeyID.self)
        cipher = try reader.choice("cipher")
        keyspace = try reader.identifier(KeyspaceID.self)
        name = try reader.name()
        generation = try reader.uint64()
        let bytes = try reader.lengthPrefixedBytes("key", atMost: Self.materialBytes)
        guard id != .plain, bytes.isEmpty || bytes.count == Self.materialBytes else {
            throw .malformed("a data key")
        }
        material = Secret(bytes.compacted())
        isExported = try reader.flag("exported")
    }
}
