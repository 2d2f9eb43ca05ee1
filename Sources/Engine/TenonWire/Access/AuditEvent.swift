package import TenonCore

/// One fact in the audit log: a principal has done or tried something.
package struct AuditEvent: Hashable, Sendable {
    /// The result of the action.
    package enum Outcome: UInt8, Sendable {
        case done
        /// The principal lacks the right.
        case denied
        /// The action had no effect, for example because a condition did not hold.
        case failed
        /// The write may have taken effect.
        case unknown
    }

    package var time: WallTime
    /// The name of a client, `node/N`, or an empty text for a stranger.
    package var principal: String
    /// The IP address of the principal; empty for a node's own events.
    package var address: String
    /// The action, such as `login`, `write` or `node remove`.
    package var verb: String
    package var outcome = Outcome.done
    /// The keyspace of a request for data; otherwise 0.
    package var keyspace = KeyspaceID.directory
    /// The keys of the request. The server replaces each key by its digest before the event leaves
    /// the node.
    package var keys: [Bytes] = []
    /// The version of a write or of a cluster change, or the number of items that a read returned.
    package var number: UInt64 = 0
    /// The number of equal events that this event stands for.
    package var repeats: UInt32 = 1
    /// Names and reasons for people, never keys or values.
    package var detail: String
    /// The signature of a write. The server turns it into further events (Rule H3).
    package var evidence: WriteEvidence?

    /// The size of a key's digest, in bytes.
    package static let keyDigestBytes = 16
    /// The verb of the event that allows a trim. Its detail is the number of the first record.
    package static let trimVerb = "audit trim"
    /// The verb of the event that counts events for which a node had no memory.
    package static let gapVerb = "events lost"
    /// The verb of the event with which a node reports that one of its records has vanished.
    package static let cutVerb = "chain cut"

    package init(
        _ verb: String, by principal: String, from address: String = "", at time: WallTime,
        detail: String = ""
    ) {
        self.time = time
        self.principal = principal
        self.address = address
        self.verb = verb
        self.detail = detail
    }

    /// An upper bound of the event's size in memory and in a record, in bytes.
    package var byteCount: Int {
        keys.reduce(160 + principal.utf8.count + detail.utf8.count) { $0 + 48 + $1.count }
            + (evidence?.byteCount ?? 0)
    }
}

extension AuditEvent: WireValue {
    /// Layout:
    ///
    ///     time 8 · principal · address · verb · outcome 1 · keyspace 4 · number 8 · repeats 4 ·
    ///     detail · key count 4 · (key digest 16)…
    package func encode(to writer: inout ByteWriter) {
        writer.time(time)
        principal.encode(to: &writer)
        address.encode(to: &writer)
        verb.encode(to: &writer)
        writer.uint8(outcome.rawValue)
        writer.identifier(keyspace)
        writer.uint64(number)
        writer.uint32(repeats)
        detail.encode(to: &writer)
        writer.uint32(UInt32(keys.count))
        for digest in keys {
            precondition(
                digest.count == AuditEvent.keyDigestBytes, "a key digest of \(digest.count) B")
            writer.raw(digest)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        time = try reader.time()
        principal = try String(from: &reader)
        address = try String(from: &reader)
        verb = try String(from: &reader)
        outcome = try reader.choice("outcome")
        keyspace = try reader.identifier(KeyspaceID.self)
        number = try reader.uint64()
        repeats = try reader.uint32()
        detail = try String(from: &reader)
        let count = try reader.count(
            "keys", itemBytes: AuditEvent.keyDigestBytes, atMost: Limits.getManyKeysMax)
        for _ in 0..<count { keys.append(try reader.bytes(AuditEvent.keyDigestBytes)) }
    }
}

/// A record of the audit log, named by number and digest. The digest also covers all earlier
/// records.
package struct AuditHead: Hashable, Sendable, WireValue {
    /// The number of the record, counted from 1.
    package var number: UInt64
    /// The SHA-256 of the record.
    package var digest: Bytes

    /// The head of a log without records.
    package static let empty = AuditHead(
        number: 0, digest: Bytes([UInt8](repeating: 0, count: AccessRules.digestBytes)))

    package init(number: UInt64, digest: Bytes) {
        self.number = number
        self.digest = digest
    }

    /// Layout: number 8 · digest.
    package func encode(to writer: inout ByteWriter) {
        writer.uint64(number)
        writer.lengthPrefixed(digest)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        number = try reader.uint64()
        digest = try reader.lengthPrefixedBytes("digest", atMost: AccessRules.digestBytes)
            .compacted()
    }
}

/// The keys of the keyspace `audit`, and the only two writes that the keyspace accepts.
package enum AuditKeys {
    /// The name of the keyspace.
    package static let keyspace = "audit"

    /// Returns the key of a record: its number in 20 digits.
    package static func key(_ number: UInt64) -> Bytes { Bytes(DirectoryKey.decimal(number)) }

    /// Returns the number of a record; nil if `key` is not the key of a record.
    package static func number(of key: Bytes) -> UInt64? {
        DirectoryKey.number(key, after: "").flatMap {
            (1..<Limits.numberBound).contains($0) ? $0 : nil
        }
    }

    /// Returns the write that adds a record directly after the last record. If another record has
    /// the number, the write returns that record.
    ///
    /// A failed append leaves a mark under the number 0, and the next successful append finds it.
    /// That node then pauses, so a node near the leader cannot keep the others out.
    package static func append(_ record: Bytes, as number: UInt64) -> Transaction {
        let previous = number > 1 ? [KeyCondition(key: key(number - 1), condition: .present)] : []
        return Transaction(
            conditions: previous + [KeyCondition(key: key(number), condition: .absent)],
            then: [
                .put(key: key(number), value: record, condition: .none),
                .delete(key: key(0), condition: .none),
            ],
            else: [.get(key: key(number)), .put(key: key(0), value: Bytes(), condition: .none)])
    }

    /// Returns the write that deletes all records before an existing record.
    package static func trim(before number: UInt64) -> Transaction {
        Transaction(
            conditions: [KeyCondition(key: key(number), condition: .present)],
            then: [.deleteRange(from: Bytes(), to: key(number))])
    }
}
