/// The age that the data of a read may have (Rule S8).
public enum Staleness: Hashable, Sendable {
    /// No age: the read is linearizable.
    case none
    /// At most this age. The answer includes every write that was acknowledged before that.
    case within(milliseconds: UInt32)
    /// Any age. Such a read works even if a majority is missing.
    case any

    /// Layout: kind 1 (0 none, 1 within, 2 any) · milliseconds 4 when within.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .none: writer.uint8(0)
        case .within(let milliseconds):
            writer.uint8(1)
            writer.uint32(milliseconds)
        case .any: writer.uint8(2)
        }
    }

    /// - Throws: `DecodingError` if the kind is unknown or bytes are missing.
    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 0: self = .none
        case 1: self = .within(milliseconds: try reader.uint32())
        case 2: self = .any
        default: throw .unknownKind(field: "staleness", value: UInt64(kind))
        }
    }
}

/// The age of the data of an answer (Rule S8).
public enum ReadAge: Hashable, Sendable {
    /// The newest data, or the data of the requested version.
    case newest
    /// At most this age. The answer includes every write that was acknowledged before that.
    case within(milliseconds: UInt32)
    /// An unknown age: the replica has heard no leader since its start.
    case unknown

    /// Layout: kind 1 (0 newest, 1 within, 2 unknown) · milliseconds 4 when within.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .newest: writer.uint8(0)
        case .within(let milliseconds):
            writer.uint8(1)
            writer.uint32(milliseconds)
        case .unknown: writer.uint8(2)
        }
    }

    /// - Throws: `DecodingError` if the kind is unknown or bytes are missing.
    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 0: self = .newest
        case 1: self = .within(milliseconds: try reader.uint32())
        case 2: self = .unknown
        default: throw .unknownKind(field: "age of an answer", value: UInt64(kind))
        }
    }

    /// Returns the age of an answer that combines several parts: the age of the oldest part.
    package static func oldest(_ ages: some Sequence<ReadAge>) -> ReadAge {
        ages.reduce(.newest) { left, right in
            switch (left, right) {
            case (.unknown, _), (_, .unknown): .unknown
            case (.newest, let age), (let age, .newest): age
            case (.within(let one), .within(let other)): .within(milliseconds: max(one, other))
            }
        }
    }
}
