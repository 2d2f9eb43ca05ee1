/// The plan to merge a tablet, the *source*, into the tablet before it, the *receiver*.
///
/// The directory records the plan. Every message and every log entry of the merge repeats it.
package struct TabletMerge: Hashable, Sendable {
    /// The largest source, in bytes of its store, unless the merge undoes a harmful or needless
    /// split.
    package static let sourceBytesMax: UInt64 = 64 << 20
    /// The largest source of any merge. All its bytes pass through the receiver's log, and neither
    /// tablet can move meanwhile.
    package static let undoBytesMax: UInt64 = 1 << 30

    /// The version of the directory that the plan is based on. A later plan for either tablet has
    /// a higher number.
    package var number: Timestamp
    package var receiver: Participant
    package var source: Participant
    /// The keys of the source.
    package var keys: KeyInterval
    /// The size above which the source refuses the merge, in bytes.
    package var bytesMax: UInt64

    package init(
        number: Timestamp, receiver: Participant, source: Participant, keys: KeyInterval,
        bytesMax: UInt64 = TabletMerge.sourceBytesMax
    ) {
        self.number = number
        self.receiver = receiver
        self.source = source
        self.keys = keys
        self.bytesMax = bytesMax
    }

    /// The generation of the receiver after the merge. So the generation of each key only rises.
    package var newGeneration: Generation { max(receiver.generation, source.generation).next }

    /// Layout: number 8 · (tablet 8 · generation 8) twice · bytes 8 · lower · (flag 1, upper).
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(number)
        for side in [receiver, source] {
            writer.identifier(side.tablet)
            writer.identifier(side.generation)
        }
        writer.uint64(bytesMax)
        writer.lengthPrefixed(keys.lower)
        writer.flag(keys.upper != nil)
        if let upper = keys.upper { writer.lengthPrefixed(upper) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        number = try reader.identifier(Timestamp.self)
        receiver = try TabletMerge.side(from: &reader)
        source = try TabletMerge.side(from: &reader)
        bytesMax = try reader.uint64()
        keys = KeyInterval(lower: try reader.key().compacted())
        keys.upper = try reader.flag("upper") ? reader.key().compacted() : nil
        guard receiver.tablet != source.tablet, !keys.isEmpty, !keys.lower.isEmpty else {
            throw .malformed("a merge of no keys")
        }
    }

    private static func side(from reader: inout ByteReader) throws(DecodingError) -> Participant {
        let tablet = try reader.identifier(TabletID.self)
        let generation = try reader.identifier(Generation.self)
        guard generation.rawValue < Limits.numberBound else {
            throw .malformed("generation \(generation) of a merge")
        }
        return Participant(tablet: tablet, generation: generation)
    }
}

/// The reason why a merge was cancelled.
package enum MergeObstacle: UInt8, Hashable, Sendable {
    /// A leader has changed or did not answer, or a transaction did not end.
    case interrupted = 0
    case tooLarge = 1
    /// A scan of the source needs older versions than the receiver can keep.
    case oldScan = 2
    case manySessions = 3
    case manySeams = 4
    /// Only from older nodes and in their logs: an old client has relied on the borders.
    case oldClient = 9

    /// Layout: reason 1.
    package init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let obstacle = MergeObstacle(rawValue: byte) else {
            throw .unknownKind(field: "obstacle of a merge", value: UInt64(byte))
        }
        self = obstacle
    }
}

extension Entry {
    /// The encoded step if the entry belongs to a merge of tablets. A step is the only command of
    /// its entry, and has no session.
    package var mergeStep: Bytes? {
        let command = CommandBatch.headerBytes + 4
        guard kind == .commands, payload.count > command + 2,
            payload[command] == CommandKind.merge.rawValue
        else { return nil }
        return Bytes(sharing: payload, in: command + 2..<payload.count)
    }
}
