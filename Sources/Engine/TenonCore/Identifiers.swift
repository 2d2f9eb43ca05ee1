/// A number that identifies one kind of object. Each kind has its own type, so the compiler finds
/// confused numbers.
///
/// Identifiers with `package` access are `@usableFromInline`. Otherwise, a comparison in another
/// module calls through a witness table, instead of being a single instruction.
public protocol NumericIdentifier: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The type of the number.
    associatedtype RawValue: FixedWidthInteger & UnsignedInteger & Sendable
    /// The number.
    var rawValue: RawValue { get }
    /// Creates an identifier from its number.
    init(_ rawValue: RawValue)
}

extension NumericIdentifier {
    /// Compares the numbers.
    @inlinable
    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
    // swift-format-ignore: NoLeadingUnderscores, AlwaysUseLowerCamelCase
    /// The hash that sets and dictionaries use: a seeded multiplication instead of SipHash. The
    /// cluster assigns these numbers, so no client can choose numbers that collide.
    @inlinable
    public func _rawHashValue(seed: Int) -> Int {
        let word = UInt64(truncatingIfNeeded: rawValue) ^ UInt64(truncatingIfNeeded: seed)
        let product = word.multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        return Int(truncatingIfNeeded: product.high ^ product.low)
    }
    /// The number in decimal.
    public var description: String { String(rawValue) }
    /// The next number. Traps at the end of the number's range.
    @inlinable package var next: Self { Self(rawValue + 1) }
}

/// A node of a cluster. A joining node gets its number from the directory, which never reuses a
/// number. The founders are numbered from 1 in the order of their sorted names. 0 means no node.
public struct NodeID: NumericIdentifier {
    /// The number.
    public let rawValue: UInt32
    /// The node with this number.
    public init(_ rawValue: UInt32) { self.rawValue = rawValue }
}

/// A tablet: a range of keys that one Raft group replicates. Tablet 1 is the directory.
public struct TabletID: NumericIdentifier {
    /// The number.
    public let rawValue: UInt64
    /// The tablet with this number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// The directory: the tablet with all nodes, keyspaces and tablets.
    @inlinable public static var directory: Self { TabletID(1) }
}

/// One node's copy of a tablet. A tablet never uses a number twice (Rule I3). 0 means no replica.
@usableFromInline package struct ReplicaID: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable package static var none: Self { ReplicaID(0) }
}

/// A term of a Raft group. Each term has at most one leader.
@usableFromInline package struct Term: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable package static var zero: Self { Term(0) }
}

/// The position of an entry in a Raft log. The first entry has index 1, and 0 is the position
/// before it.
@usableFromInline package struct LogIndex: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable package static var zero: Self { LogIndex(0) }

    /// The previous index. Traps at zero.
    @inlinable package var previous: LogIndex { LogIndex(rawValue - 1) }
    @inlinable package func advanced(by distance: Int) -> LogIndex {
        LogIndex(UInt64(Int64(rawValue) + Int64(distance)))
    }
    /// Returns the number of steps from this index to `other`, which is negative if `other` is
    /// lower.
    @inlinable package func distance(to other: LogIndex) -> Int {
        Int(Int64(bitPattern: other.rawValue &- rawValue))
    }
}

/// A number that only an operator's recovery raises. Nodes refuse peers and requests of a lower
/// epoch (Rule C10).
@usableFromInline package struct Epoch: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    package static let first = Epoch(1)
}

/// Counts the changes of a tablet. Key range and members have separate counters. A request names
/// the generation of the key range by which the client chose the tablet.
public struct Generation: NumericIdentifier {
    /// The number.
    public let rawValue: UInt64
    /// The generation with this number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// The first generation of a tablet.
    public static let first = Generation(1)
    /// A value below all generations.
    @inlinable package static var none: Self { Generation(0) }
    /// A value above all generations.
    package static let last = Generation(.max)
}

/// The number of times that a node has started from its data folder (Rule I2). The node raises and
/// syncs the number before it connects to its peers.
@usableFromInline package struct BootNumber: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// A named map of keys. Number 1 is the keyspace `default`.
public struct KeyspaceID: NumericIdentifier {
    /// The number.
    public let rawValue: UInt32
    /// The keyspace with this number.
    public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    /// The keyspace `default`.
    public static let `default` = KeyspaceID(1)
}

/// The version of the logic by which all replicas apply an entry (Rule S6).
@usableFromInline package struct ClusterVersion: NumericIdentifier {
    @usableFromInline package let rawValue: UInt16
    @inlinable package init(_ rawValue: UInt16) { self.rawValue = rawValue }
    /// The version of release 0.1. It is never in force, but the logs of a migrated folder still
    /// have such entries (Rule U2).
    package static let migrated = ClusterVersion(1)
    /// The version of release 0.1.0.
    package static let first = ClusterVersion(2)
    /// Adds the requests and records of backups, the command `raiseSessionFloor`, and a follower's
    /// report of a backlog in its log.
    @inlinable package static var backups: Self { ClusterVersion(3) }
    /// Adds table format 2, the request `compact`, lifetimes that reads and additions can see, and
    /// scans in transactions.
    @inlinable package static var ttlRows: Self { ClusterVersion(4) }
    /// Adds range deletions in transactions over tablets, merges that copy lifetimes beside the
    /// values, and closed keyspaces.
    @inlinable package static var rangeTransactions: Self { ClusterVersion(5) }
    /// Adds the reports of progress and space by which nodes are judged, the obstacles of moves,
    /// forced orders, paged tables, and appends.
    @inlinable package static var pagedTables: Self { ClusterVersion(6) }
    /// Adds the rules and records that keep default settings safe: see the table of versions in
    /// `Docs/Guides/Upgrade.md`.
    @inlinable package static var safeDefaults: Self { ClusterVersion(7) }
    /// The oldest version with which a cluster runs. Older versions remain only in stored data,
    /// which a migration raises to this version (Rule U3).
    @inlinable package static var oldestLive: Self { pagedTables }
    /// The newest version that this build knows. Only a new cluster begins with this version. In
    /// any other cluster, an operator raises the version (Rule U1).
    package static let newest = safeDefaults
}

/// The number of a log write of one Raft group. The tickets of a group complete in order. A ticket
/// completes when the write is durable (Rule L4).
@usableFromInline package struct WriteTicket: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable package static var zero: Self { WriteTicket(0) }
}

/// The number of a client's write, assigned by the client. The low-water mark of the client passes
/// answered writes.
@usableFromInline package struct SequenceNumber: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// The number of a request on one connection. The answer carries the same number.
@usableFromInline package struct RequestID: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// The number of a client connection, assigned by the server. A process never reuses a number.
@usableFromInline package struct ConnectionID: NumericIdentifier {
    @usableFromInline package let rawValue: UInt64
    @inlinable package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// An identifier of 128 random bits, which is unique in all clusters.
public protocol RandomIdentifier: Hashable, Sendable, CustomStringConvertible {
    /// The upper 64 bits.
    var high: UInt64 { get }
    /// The lower 64 bits.
    var low: UInt64 { get }
    /// Creates an identifier from its bits.
    init(high: UInt64, low: UInt64)
}

extension RandomIdentifier {
    /// 32 hexadecimal digits.
    public var description: String {
        hexadecimal(high, digits: 16) + hexadecimal(low, digits: 16)
    }
    /// Creates a random identifier.
    package init(using generator: inout some RandomNumberGenerator) {
        self.init(high: generator.next(), low: generator.next())
    }
    /// Creates an identifier from the text of ``description``; nil if the text is invalid.
    package init?(hexadecimal text: some StringProtocol) {
        guard text.utf8.count == 32,
            let high = UInt64(text.prefix(16), radix: 16),
            let low = UInt64(text.dropFirst(16), radix: 16)
        else { return nil }
        self.init(high: high, low: low)
    }
}

/// A cluster. The identifier is drawn when the cluster is formed.
public struct ClusterID: RandomIdentifier {
    /// The upper 64 bits.
    public let high: UInt64
    /// The lower 64 bits.
    public let low: UInt64
    /// Creates an identifier from its bits.
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
    /// No cluster: the value for a data folder that has not taken part in a formation.
    @inlinable public static var none: Self { ClusterID(high: 0, low: 0) }
}

/// A node's data folder. The identifier is drawn when the folder is created (Rule I2).
package struct FolderID: RandomIdentifier {
    package let high: UInt64
    package let low: UInt64
    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}

/// A client that sends writes with a session (Rule S3).
@usableFromInline package struct ClientID: RandomIdentifier {
    @usableFromInline package let high: UInt64
    @usableFromInline package let low: UInt64
    @inlinable package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}
