import FoundationEssentials
import TenonCore

/// The keys of the gateway's rows. Numbers are big-endian, and no row has an empty value.
///
/// All keys begin with 0xFF, so an access rule for a prefix of etcd's keys covers no row.
/// ``QuotaReserve/request`` deletes the key `R`.
enum RowKey: Unicode.Scalar {
    /// The gateway that may write: an ``OwnerRow``.
    case owner = "O"
    /// The counters: a ``HeadRow``.
    case head = "H"
    /// A row that the owner rewrites to show that it is alive.
    case pulse = "P"
    /// The watches whose last event is compacted: ``QuietWatches``.
    case quiet = "Q"
    /// The progress of a migration.
    case checkpoint = "C"
    /// With a URL: a running gateway.
    case member = "M"
    /// With a URL: the relayed connections of a standby that stops.
    case notice = "N"
    /// With a number: a part of a commit that is too large for one transaction.
    case journal = "J"
    /// With a lease: its granted lifetime.
    case lease = "L"
    /// With a lease and a key: the key is attached.
    case attachment = "a"
    /// With a key: its newest ``KeyRecord``.
    case record = "k"
    /// With a group of revisions and a serial number: a list of ``KeyChange``.
    case log = "r"
    /// With a serial number: a value that is too long for its record.
    case value = "v"

    /// The length of ``prefix``.
    static let prefixBytes = 2
    /// The value of a row whose key says everything.
    static let present: Bytes = [1]

    /// The start of all keys of this kind, and the key of a kind with a single row.
    var prefix: Bytes { [0xFF, UInt8(ascii: rawValue)] }
    /// The first key after all keys of this kind.
    var end: Bytes { [0xFF, UInt8(ascii: rawValue) + 1] }

    /// Returns the key of a row.
    func key(_ first: Int64? = nil, _ second: Int64? = nil, name: Bytes = Bytes()) -> Bytes {
        var writer = ByteWriter(capacity: Self.prefixBytes + (first == nil ? 0 : 16) + name.count)
        writer.uint8(0xFF)
        writer.uint8(UInt8(ascii: rawValue))
        if let first { writer.int64(first.byteSwapped) }
        if let second { writer.int64(second.byteSwapped) }
        writer.raw(name)
        return Bytes(writer.take())
    }

    /// Whether `key` is of this kind.
    func matches(_ key: Bytes) -> Bool { key[1] == UInt8(ascii: rawValue) }
}

extension Bytes {
    /// Copies a field of a message.
    init(field: Data) { self.init([UInt8](field)) }

    /// A copy for a field of a message.
    var field: Data { unsafe withUnsafeBytes { unsafe Data($0) } }

    /// Returns the bytes after the first `count`.
    func dropping(_ count: Int) -> Bytes { self[Swift.min(count, self.count)..<self.count] }
}

extension ByteWriter {
    mutating func int64(_ value: Int64) { uint64(UInt64(bitPattern: value)) }
}

extension ByteReader {
    mutating func int64() throws(DecodingError) -> Int64 { Int64(bitPattern: try uint64()) }

    /// Reads a number that is far enough from an overflow to be increased.
    mutating func counter() throws(DecodingError) -> Int64 {
        let value = try int64()
        guard value >= -1, value < Limits.numberBound else { throw .malformed("a counter") }
        return value
    }
}
