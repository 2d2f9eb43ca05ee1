/// The bounds of requests that an operator can set. The defaults are those of etcd.
package struct RequestLimits: Sendable {
    /// The allowed values of ``writeBytesMax``.
    package static let writeBytesRange: ClosedRange<Int> = 1...(32 << 20)
    /// The allowed values of ``operationsMax``.
    package static let operationsRange: ClosedRange<Int> = 1...32_768

    /// The largest request that writes.
    package var writeBytesMax: Int = 1_536 << 10
    /// The most comparisons or operations in one list of a transaction.
    package var operationsMax: Int = 128

    package init() {}

    /// The largest message of a client.
    package var messageBytesMax: Int { writeBytesMax + (512 << 10) }
}
