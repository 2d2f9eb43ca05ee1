public import TenonCore
internal import TenonWire

/// The version of a value: a number that increases with every write of the key.
public typealias Version = Timestamp

/// The tablet and the version at which a call was answered (Rule S7).
///
/// Answers of the same tablet can be ordered by their versions, even if different clients got them.
public struct Point: Hashable, Sendable {
    /// The tablet that answered.
    public let tablet: TabletID
    /// The newest version that the answer includes. For a write, this is its own version.
    ///
    /// A read without a version returns the version of the tablet's last write, not the present
    /// time. If the tablet was idle, other tablets may no longer have the history of this version.
    public let version: Version

    /// Creates a point.
    public init(tablet: TabletID, version: Version) {
        self.tablet = tablet
        self.version = version
    }

    init(_ point: ReadPoint) { self.init(tablet: point.tablet, version: point.version) }
}

/// A value with the version and the age of the data.
public struct Response<Value: Sendable>: Sendable {
    /// The value.
    public let value: Value
    /// The tablet that answered, and the version at which it answered.
    public let at: Point
    /// The age of the data; `ReadAge.newest` unless the read allowed stale data.
    public let age: ReadAge

    /// The version at which the tablet answered.
    public var version: Version { at.version }

    /// Creates a response, for example in a test.
    public init(_ value: Value, at: Point, age: ReadAge = .newest) {
        self.value = value
        self.at = at
        self.age = age
    }
}

/// The result of a deletion.
public struct DeleteResult: Hashable, Sendable {
    /// Whether the key had a value.
    public let found: Bool
    /// The tablet and the version of the deletion.
    public let at: Point

    /// The version of the deletion.
    public var version: Version { at.version }

    /// Creates a result, for example in a test.
    public init(found: Bool, at: Point) { (self.found, self.at) = (found, at) }
}

/// The result of the deletion of a range.
public struct RangeDeletion: Hashable, Sendable {
    /// The point of each atomic write that has deleted a part of the range, in the order of keys.
    public let points: [Point]

    /// Whether one write has deleted the whole range. False if the range had more tablets than a
    /// transaction can span, or if the cluster version is below 7 and the range had several.
    public var isAtomic: Bool { points.count == 1 }

    /// The point with the highest version.
    public var at: Point
    /// The highest version of the deletions.
    public var version: Version { at.version }

    /// Creates a result, for example in a test.
    public init(points: [Point], at: Point) { (self.points, self.at) = (points, at) }
}

/// The result of a transaction.
public struct TransactionResult: Hashable, Sendable {
    /// Whether all conditions held. If not, the steps of `else` ran.
    public let succeeded: Bool
    /// One result for each step that ran.
    public let results: [OperationResult]
    /// The tablet and the version of the transaction.
    public let at: Point

    /// The version of the transaction.
    public var version: Version { at.version }

    /// Creates a result, for example in a test.
    public init(succeeded: Bool, results: [OperationResult], at: Point) {
        (self.succeeded, self.results, self.at) = (succeeded, results, at)
    }
}

/// A key with its value, as a scan returns it.
public struct Item: Hashable, Sendable {
    /// The key.
    public let key: Bytes
    /// The value with its version.
    public let value: StoredValue

    /// Creates an item, for example in a test.
    public init(key: Bytes, value: StoredValue) {
        self.key = key
        self.value = value
    }
}

/// One page of a scan.
///
/// A page can have fewer keys than its limit, or none, although the scan is not finished. The scan
/// is finished when ``next`` is nil.
public struct ScanPage: Hashable, Sendable {
    /// The keys with their values. They share the memory of their page.
    public let items: [Item]
    /// The token of the next page; nil at the end of the scan.
    public let next: ScanToken?
    /// The tablet and the version of the page.
    public let at: Point
    /// The age of the data.
    public let age: ReadAge

    /// Creates a page, for example in a test.
    public init(items: [Item], next: ScanToken?, at: Point, age: ReadAge = .newest) {
        (self.items, self.next, self.at, self.age) = (items, next, at, age)
    }
}
