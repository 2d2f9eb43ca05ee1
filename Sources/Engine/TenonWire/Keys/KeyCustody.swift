package import TenonCore

/// The directory's record of keys and data outside the cluster: the recovery key, the locations of
/// backups, and the origins of restored keyspaces (Rules B3, B4).
package struct KeyCustody: Hashable, Sendable {
    /// The size above which a list forgets its oldest items, in bytes.
    package static let listBytesMax = 64 << 10

    /// The recovery key, for which agents wrap the keys of backups; nil if none is set.
    package var recipient: RecoveryRecipient?
    /// The locations of encrypted backups, including ended ones.
    package var places: [BackupPlace] = []
    package var origins: [KeyspaceOrigin] = []
    /// The dropped keyspaces, so that a destruction finds them by name.
    package var dropped: [EncryptionPlan.Deed] = []
    /// Whether ``places`` or ``origins`` has lost an item.
    package var hasForgotten = false

    package init() {}

    package var isEmpty: Bool { self == KeyCustody() }

    /// The places whose keys the present recovery key unwraps.
    package var recoverablePlaces: [BackupPlace] {
        places.filter { $0.recoveryKey == recipient?.fingerprint }
    }
}

extension KeyCustody: WireValue {
    /// Layout: (flag 1, recipient) · places · origins · dropped keyspaces · has forgotten 1.
    package func encode(to writer: inout ByteWriter) {
        writer.flag(recipient != nil)
        recipient?.encode(to: &writer)
        writer.list(places)
        writer.list(origins)
        writer.list(dropped)
        writer.flag(hasForgotten)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        if try reader.flag("recipient") { recipient = try RecoveryRecipient(from: &reader) }
        places = try reader.list("places", atMost: Self.listBytesMax)
        origins = try reader.list("origins", atMost: Self.listBytesMax)
        dropped = try reader.list("dropped keyspaces", atMost: Self.listBytesMax)
        hasForgotten = try reader.flag("forgotten")
    }
}

/// The part of a recovery key that the cluster knows. It wraps keys, and unwraps none.
package struct RecoveryRecipient: Hashable, Sendable, WireValue {
    private static let fieldBytesMax = 4 << 10

    /// The name by which operators recognise the key.
    package var fingerprint: String
    /// The public key in PEM.
    package var publicKey: Bytes
    /// The label of each wrapped key. Only agents get it, so nobody else can forge a backup.
    package var label: Secret
    /// The ``EncryptionPlan/revision`` of the order. The directory sets this number.
    package var generation: UInt64 = 0

    package init(fingerprint: String, publicKey: Bytes, label: Secret) {
        (self.fingerprint, self.publicKey, self.label) = (fingerprint, publicKey, label)
    }

    /// Whether both values stand for the same key, whenever it was set.
    package func isSameKey(as other: RecoveryRecipient?) -> Bool {
        fingerprint == other?.fingerprint && publicKey == other?.publicKey && label == other?.label
    }

    /// Layout: fingerprint · public key · label · generation 8.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(fingerprint)
        writer.lengthPrefixed(publicKey)
        writer.lengthPrefixed(label.revealed)
        writer.uint64(generation)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        fingerprint = try reader.name()
        publicKey = try reader.lengthPrefixedBytes("key", atMost: Self.fieldBytesMax).compacted()
        label = Secret(
            try reader.lengthPrefixedBytes("label", atMost: Self.fieldBytesMax).compacted())
        generation = try reader.time().milliseconds
    }
}

/// The location of an encrypted backup, and the state of its wrapped keys.
package struct BackupPlace: Hashable, Sendable, WireValue {
    package var host: String
    /// An absolute path on ``host``, or `s3://BUCKET/PATH`.
    package var location: String
    /// The fingerprint for which the agent wraps keys; empty if the place never had wrapped keys.
    package var recoveryKey = ""
    /// The highest generation and the highest keyspace of users among the wrapped keys.
    package var generation: UInt64 = 0
    package var lastKeyspace = KeyspaceID.directory
    /// The generation of the last destruction whose wrapped keys the agent has removed.
    package var clearedThrough: UInt64 = 0

    package init(host: String, location: String) { (self.host, self.location) = (host, location) }

    /// The ``BackupRecord/agent`` of this place.
    package var agent: String { "\(host):\(location)" }

    /// Whether the agent has wrapped a key. Each later key has a higher generation or keyspace.
    package func hasWrapped(_ key: KeyRecord) -> Bool {
        key.generation <= generation && (key.keyspace.isSystem || key.keyspace <= lastKeyspace)
    }

    /// Layout: host · location · recovery key · generation 8 · keyspace 4 · cleared through 8.
    package func encode(to writer: inout ByteWriter) {
        for text in [host, location, recoveryKey] { text.encode(to: &writer) }
        writer.uint64(generation)
        writer.identifier(lastKeyspace)
        writer.uint64(clearedThrough)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(host: try String(from: &reader), location: try String(from: &reader))
        recoveryKey = try String(from: &reader)
        generation = try reader.uint64()
        lastKeyspace = try reader.identifier(KeyspaceID.self)
        clearedThrough = try reader.uint64()
    }
}

/// A keyspace in a backup, whose data a restore has copied, directly or through other restores.
package struct KeyspaceSource: Hashable, Sendable, WireValue {
    package var cluster: ClusterID
    package var keyspace: KeyspaceID
    package var name: String
    /// The location of the backup, as the restore has seen it.
    package var location: String

    package init(_ keyspace: KeyspaceID, name: String, of cluster: ClusterID, in location: String) {
        (self.cluster, self.keyspace) = (cluster, keyspace)
        (self.name, self.location) = (name, location)
    }

    /// Layout: cluster 16 · keyspace 4 · name · location.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(cluster)
        writer.identifier(keyspace)
        writer.lengthPrefixed(name)
        location.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        cluster = try reader.identifier(ClusterID.self)
        keyspace = try reader.identifier(KeyspaceID.self)
        name = try reader.name()
        location = try String(from: &reader)
    }
}

/// A restored keyspace of this cluster, with one of its sources.
package struct KeyspaceOrigin: Hashable, Sendable, WireValue {
    package var keyspace: KeyspaceID
    package var name: String
    package var source: KeyspaceSource

    package init(_ keyspace: KeyspaceID, name: String, source: KeyspaceSource) {
        (self.keyspace, self.name, self.source) = (keyspace, name, source)
    }

    /// Layout: keyspace 4 · name · source.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(keyspace)
        writer.lengthPrefixed(name)
        source.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspace = try reader.identifier(KeyspaceID.self)
        name = try reader.name()
        source = try KeyspaceSource(from: &reader)
    }
}
