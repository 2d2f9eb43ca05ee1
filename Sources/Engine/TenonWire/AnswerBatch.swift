package import TenonCore

/// The answers to those requests of a ``RequestBatch`` that have succeeded together.
///
/// Layout: kind 1 · tablet 8 · version 8 · for each answer: id 8, followed by the value of a get or
/// the ``Outcome`` of a transaction or a prepare. All gets were read at the version. The writes were
/// applied at consecutive versions from it on.
package struct AnswerBatch: Sendable {
    private let kind: RequestBatch.Kind
    private var point: ReadPoint
    private var reader: ByteReader

    /// Returns a writer with the fields before the answers, and space for `capacity` more bytes.
    package static func begin(
        _ kind: RequestBatch.Kind, of tablet: TabletID, at version: Timestamp, capacity: Int
    ) -> ByteWriter {
        var writer = ByteWriter(capacity: 17 + capacity)
        writer.uint8(kind.rawValue)
        writer.identifier(tablet)
        writer.identifier(version)
        return writer
    }

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        kind = try reader.choice("batch")
        let tablet = try reader.identifier(TabletID.self)
        point = ReadPoint(tablet: tablet, version: try reader.identifier(Timestamp.self))
        self.reader = reader
    }

    /// Whether all answers are read.
    package var isAtEnd: Bool { reader.isAtEnd }

    /// The size of the answers that are not read yet, in bytes.
    package var unreadBytes: Int { reader.remaining }

    /// Reads the next answer.
    package mutating func next() throws(DecodingError) -> (id: RequestID, answer: Answer) {
        let id = try reader.identifier(RequestID.self)
        if kind == .gets { return (id, .value(try StoredValue?.decode(from: &reader), at: point)) }
        defer { point.version = Timestamp(point.version.rawValue &+ 1) }
        let outcome = kind == .puts ? .written(version: point.version) : try Outcome(from: &reader)
        return (id, .outcome(outcome, at: point))
    }
}
