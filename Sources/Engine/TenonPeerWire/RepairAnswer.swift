package import TenonCore
package import TenonRaft

/// A replica's answer to a request for lost entries (Rule L7).
package struct RepairAnswer: Hashable, Sendable {
    package enum State: UInt8, Hashable, Sendable {
        /// The answer contains entries, from the first requested entry on.
        case entries = 0
        /// The sender's log does not contain both positions of the range. So the sender cannot know
        /// whether its entries between them are the requested entries.
        case notHeld = 1
        /// The sender has trimmed the requested entries.
        case trimmed = 2
    }

    package var tablet: TabletID
    /// The range from the request.
    package var range: Raft.LostRange
    package var state: State
    package var entries: [Entry]

    /// Maximum bytes of the entries in an answer. A larger entry is sent alone.
    package static let bytesMax = 1 << 20

    package init(
        tablet: TabletID, range: Raft.LostRange, state: State, entries: [Entry] = []
    ) {
        self.tablet = tablet
        self.range = range
        self.state = state
        self.entries = entries
    }

    /// Layout: tablet 8 · range 32 · state 1 · count 4 · entries (`Entry.encode`).
    func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        range.encode(to: &writer)
        writer.uint8(state.rawValue)
        writer.uint32(UInt32(entries.count))
        for entry in entries { entry.encode(to: &writer) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        range = try Raft.LostRange(from: &reader)
        let byte = try reader.uint8()
        guard let state = State(rawValue: byte) else {
            throw .unknownKind(field: "repair answer", value: UInt64(byte))
        }
        self.state = state
        let count = try reader.count("entries", itemBytes: Entry.headerBytes)
        entries = []
        entries.reserveCapacity(count)
        for _ in 0..<count { entries.append(try Entry(from: &reader)) }
    }
}

extension Raft.LostRange {
    /// Layout: previous index 8 · previous term 8 · anchor index 8 · anchor term 8.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(previous.index)
        writer.identifier(previous.term)
        writer.identifier(anchor.index)
        writer.identifier(anchor.term)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let before = try reader.identifier(LogIndex.self)
        let previous = LogPosition(index: before, term: try reader.identifier(Term.self))
        let index = try reader.identifier(LogIndex.self)
        self.init(
            previous: previous,
            anchor: LogPosition(index: index, term: try reader.identifier(Term.self)))
    }
}
