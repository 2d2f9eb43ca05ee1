/// Limits of keys, values and requests. The client checks them before it sends a request.
public enum Limits {
    /// The longest key, in bytes.
    @inlinable public static var keyBytesMax: Int { 64 << 10 }
    /// The longest key at which a tablet can begin or end, in bytes. The bound is low, because
    /// every node and client stores the borders of all tablets.
    package static let borderBytesMax = 1_024
    /// The longest value, in bytes.
    @inlinable public static var valueBytesMax: Int { 4 << 20 }
    /// The largest number of conditions and steps of a transaction.
    public static let transactionOperationsMax = 4_096
    /// The largest size of a transaction, in bytes.
    public static let transactionBytesMax = 8 << 20
    /// The largest number of tablets that a transaction may use.
    public static let transactionTabletsMax = 32
    /// The largest number of separate ranges that a transaction may scan.
    public static let transactionRangesMax = 256
    /// The longest lifetime of a value that expires: a hundred years.
    package static let lifetimeMax = TimeSpan.days(36_525)
    /// The largest number of keys in one request. `getMany` sends several requests if necessary.
    public static let getManyKeysMax = 4_096
    /// The largest number of keys in a page of a scan.
    public static let scanItemsMax = 10_000
    /// The largest size of a page of a scan, in bytes. A page always has at least one key.
    public static let scanBytesMax = 4 << 20
    /// The largest size of an encoded command, in bytes. A put can contain two of the longest
    /// values, because its condition can name the old value. The rest is for keys, session and
    /// tagged fields. A large command has an entry of its own, so this bound also limits the
    /// smallest log segment.
    @inlinable package static var commandBytesMax: Int { 2 * valueBytesMax + (128 << 10) }
    /// The exclusive upper bound of log indexes, terms, versions (``Timestamp``), generations and
    /// file numbers. The decoders of Raft messages, logs and stores refuse higher numbers, so that
    /// later increments never overflow.
    package static let numberBound: UInt64 = 1 << 62
    /// The largest number of commands in one entry (Rule S6).
    @inlinable package static var entryCommandsMax: Int { 4_096 }
    /// The size at which an entry closes, in bytes (Rule S6). A larger command gets an entry of its
    /// own.
    @inlinable package static var entryBytesMax: Int { 1 << 20 }
    /// The longest body of a frame on the wire, in bytes. A transaction or a page of a scan fits
    /// into one frame.
    @inlinable package static var frameBytesMax: Int { 16 << 20 }
    /// The longest name of a node or a keyspace, in bytes.
    package static let nameBytesMax = 128
    /// Whether `text` is a valid name of a keyspace, a principal or a role: letters, digits, `-`
    /// and `_`.
    package static func isName(_ text: String) -> Bool {
        (1...nameBytesMax).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x5F: true
                default: false
                }
            }
    }

    /// The longest address of a node, `HOST:PORT`, in bytes.
    package static let addressBytesMax = 1_024
    /// The largest number of addresses of a node.
    package static let addressesMax = 4
    /// The longest locality of a node, in bytes.
    package static let localityBytesMax = 1_024
}
