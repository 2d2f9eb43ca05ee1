package import TenonCore

/// The sender of a request.
package struct RequestSource: Hashable, Sendable, WireValue {
    package var principal: String
    /// The IP address, or the node at which an HTTP client has arrived.
    package var address: String

    package init(principal: String = "", address: String = "") {
        self.principal = principal
        self.address = address
    }

    /// Layout: principal · address.
    package func encode(to writer: inout ByteWriter) {
        principal.encode(to: &writer)
        address.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(principal: try String(from: &reader), address: try String(from: &reader))
    }
}

/// A request or a conflict that a node has drawn at random. It never leaves the node.
package struct LoadSample: Sendable {
    package enum Kind: Sendable {
        case read, write
        /// A condition on the key has failed, or a write has waited for the key's lock.
        case conflict
    }

    package struct Key: Sendable {
        /// The first ``bytesMax`` bytes of the key.
        package let beginning: Bytes
        /// The digest of the whole key, as in ``SlowOperation/keyDigest``.
        package let digest: UInt64

        package static let bytesMax = 96

        package init(beginning: Bytes, digest: UInt64) {
            self.beginning = beginning
            self.digest = digest
        }
    }

    /// The most keys of one request that a sample keeps.
    package static let keysMax = 8

    package let kind: Kind
    /// The number of requests or conflicts for which the sample stands.
    package let weight: UInt64
    package let keyspace: KeyspaceID
    package let tablet: TabletID
    package var keys: [Key] = []
    /// Empty for a conflict.
    package var source = RequestSource()
    package var requestBytes: UInt64 = 0

    package init(_ kind: Kind, weight: UInt64, keyspace: KeyspaceID, tablet: TabletID) {
        self.kind = kind
        self.weight = weight
        self.keyspace = keyspace
        self.tablet = tablet
    }
}

/// A part of the load of the last ``window``, as the samples estimate it.
package struct Hotspot: Hashable, Sendable {
    package enum Kind: UInt8, CaseIterable, Sendable {
        case principal, keyspace, range, key, conflict
    }

    /// The cause of the load. The fields that its kind does not need are empty.
    package struct Subject: Hashable, Sendable {
        package var kind: Kind
        package var principal: String
        package var keyspace: KeyspaceID
        package var tablet: TabletID
        package var keyDigest: UInt64

        package init(
            _ kind: Kind, principal: String = "", keyspace: KeyspaceID = KeyspaceID(0),
            tablet: TabletID = TabletID(0), keyDigest: UInt64 = 0
        ) {
            self.kind = kind
            self.principal = principal
            self.keyspace = keyspace
            self.tablet = tablet
            self.keyDigest = keyDigest
        }
    }

    package static let window = TimeSpan.seconds(30)
    /// The largest believed figure, so that no report of a node makes a sum overflow.
    private static let figureMax: UInt64 = 1 << 48

    package var subject: Subject
    /// The requests or conflicts, and the writes among the requests.
    package var count: UInt64 = 0
    package var writes: UInt64 = 0
    package var requestBytes: UInt64 = 0
    /// The sender of the most requests, and their number.
    package var source = RequestSource()
    package var countOfSource: UInt64 = 0
    /// The lowest and the highest sampled key, cut like ``LoadSample/Key/beginning``. Nil unless the
    /// asking principal may read both (Rule P2).
    package var keys: ClosedRange<Bytes>?

    package init(_ subject: Subject) { self.subject = subject }
}

extension Hotspot: WireValue {
    /// Layout: kind 1 · principal · keyspace 4 · tablet 8 · digest 8 · four figures of 8 · source ·
    /// (flag 1, lowest key, highest key).
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(subject.kind.rawValue)
        subject.principal.encode(to: &writer)
        writer.identifier(subject.keyspace)
        writer.identifier(subject.tablet)
        writer.uint64(subject.keyDigest)
        for figure in [count, writes, requestBytes, countOfSource] { writer.uint64(figure) }
        source.encode(to: &writer)
        writer.flag(keys != nil)
        guard let keys else { return }
        writer.lengthPrefixed(keys.lowerBound)
        writer.lengthPrefixed(keys.upperBound)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        subject = Subject(
            try reader.choice("hotspot"), principal: try String(from: &reader),
            keyspace: try reader.identifier(KeyspaceID.self),
            tablet: try reader.identifier(TabletID.self), keyDigest: try reader.uint64())
        count = min(try reader.uint64(), Self.figureMax)
        writes = min(try reader.uint64(), count)
        requestBytes = min(try reader.uint64(), Self.figureMax)
        countOfSource = min(try reader.uint64(), count)
        source = try RequestSource(from: &reader)
        guard try reader.flag("keys") else { return }
        let (lowest, highest) = (try reader.key(), try reader.key())
        guard lowest <= highest else { throw .malformed("the keys of a hotspot are out of order") }
        keys = lowest...highest
    }
}
