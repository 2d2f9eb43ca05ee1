import TenonCore

/// The reason for which the cluster has chosen the first key of a tablet.
enum BorderCause: UInt8 {
    /// Size or load. Before ``ClusterVersion/rangeTransactions``, the record did not tell them
    /// apart.
    case unknown = 0
    case size = 1
    case load = 2

    /// Layout: cause 1, or nothing if the cause is unknown.
    func encode(to writer: inout ByteWriter) {
        if self != .unknown { writer.uint8(rawValue) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = reader.isAtEnd ? 0 : try reader.uint8()
        guard let cause = BorderCause(rawValue: byte) else {
            throw .unknownKind(field: "cause of a border", value: UInt64(byte))
        }
        self = cause
    }
}
