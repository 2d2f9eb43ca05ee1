package import TenonCore
package import TenonDirectory
package import TenonWire

/// A message between nodes about the access rules (Rule P1). Any message can be lost.
package enum AccessMessage: Sendable {
    /// The sender checks requests by rules of this version, and has the version `saved` on disk.
    case haveRules(Timestamp, saved: Timestamp)
    /// A request for the receiver's rules.
    case wantRules
    indirect case rules(AccessRules)
    /// From a leader of tablets to the directory's leader.
    case floors([FloorReport])
}

extension AccessMessage: WireValue {
    /// Layout: kind 1 · body.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .haveRules(let version, let saved):
            writer.uint8(1)
            writer.identifier(version)
            writer.identifier(saved)
        case .wantRules: writer.uint8(2)
        case .rules(let rules):
            writer.uint8(3)
            rules.encode(to: &writer)
        case .floors(let reports):
            writer.uint8(4)
            writer.list(reports)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1:
            self = .haveRules(
                try reader.identifier(Timestamp.self), saved: try reader.identifier(Timestamp.self))
        case 2: self = .wantRules
        case 3: self = .rules(try AccessRules(from: &reader))
        case 4: self = .floors(try reader.list("floors", atMost: ClusterMessage.reportsMax))
        default: throw .unknownKind(field: "access message", value: UInt64(kind))
        }
    }
}
