package import TenonCore

/// The part of a tablet in merges, as its log has decided it. The flush record contains it.
package struct MergeState: Hashable, Sendable {
    /// The unfinished merge, in which the tablet is the receiver or the frozen source.
    package internal(set) var plan: TabletMerge?
    /// Whether the tablet serves no client, because it is the source of ``plan`` (Rule M2).
    package internal(set) var isFrozen = false
    /// The highest number of a plan in the log. No plan up to this number can begin any more.
    var lastNumber = Timestamp.zero
    /// The reason for the last cancellation.
    package internal(set) var obstacle = MergeObstacle.interrupted
    /// The entry with which the tablet has last taken keys over.
    package internal(set) var lastIndex = LogIndex.zero
    /// The version of that entry. The new tablet of a split inherits it with the sessions.
    package internal(set) var lastVersion = Timestamp.zero
    package internal(set) var seams = Seams()
    /// The seams that the receiver gets at the end of ``plan``.
    var incoming = Seams()

    /// Whether the tablet has ever taken part in a merge.
    var isUsed: Bool { lastNumber > .zero }

    /// Whether `key` belongs to the source of an unfinished merge, and so must not change.
    func isInTransit(_ key: Bytes) -> Bool { plan?.keys.contains(key) ?? false }

    /// Whether the tablet takes no part in `other`, and never will again.
    package func isPast(_ other: TabletMerge) -> Bool {
        other.number <= lastNumber && plan != other
    }

    /// Returns the reason why the receiver must not take a page; nil if there is none.
    ///
    /// - Parameter hold: the oldest version at which a scan reads the source.
    package func obstacle(to page: MergePage, hold: Timestamp) -> MergeObstacle? {
        if case .seams(let new) = page.content, seams.all.count + new.all.count > Seams.countMax {
            return .manySeams
        }
        return incoming.all.contains { $0.floor > hold } ? .oldScan : nil
    }
}

extension MergeState {
    /// Layout: (flag 1, plan) · frozen 1 · number 8 · obstacle 1 · index 8 · version 8 ·
    /// seams · incoming seams.
    func encode(to writer: inout ByteWriter) {
        writer.flag(plan != nil)
        plan?.encode(to: &writer)
        writer.flag(isFrozen)
        writer.identifier(lastNumber)
        writer.uint8(obstacle.rawValue)
        writer.identifier(lastIndex)
        writer.identifier(lastVersion)
        seams.encode(to: &writer)
        incoming.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        plan = try reader.flag("merge") ? TabletMerge(from: &reader) : nil
        isFrozen = try reader.flag("frozen")
        lastNumber = try reader.identifier(Timestamp.self)
        obstacle = try MergeObstacle(from: &reader)
        lastIndex = try reader.identifier(LogIndex.self)
        lastVersion = try reader.identifier(Timestamp.self)
        seams = try Seams(from: &reader)
        incoming = try Seams(from: &reader)
    }
}
