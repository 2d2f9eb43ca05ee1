package import TenonCore

/// A place in the copy of a source. Any leader of the source can continue there.
package struct MergePosition: Hashable, Sendable {
    /// The parts of the copy, in their order.
    package enum Stage: UInt8, Sendable {
        case seams
        /// The values at the source's history floor, in the order of keys.
        case values
        /// The later changes, in the order of versions. The source still serves.
        case changes
        /// The lifetimes of the values so far. Further ``changes`` follow, unless few are left.
        case lifetimes = 6
        /// The remaining changes. From this stage on, the source is frozen.
        case lastChanges = 3
        /// The remaining lifetimes.
        case expiries
        case sessions

        package var needsFreeze: Bool { [.lastChanges, .expiries, .sessions].contains(self) }
    }

    /// The progress in copying the lifetimes.
    struct Lifetimes: Hashable, Sendable {
        /// The source's history floor at the start. A higher floor can drop needed rows.
        var floor: Timestamp
        /// The version up to which the receiver's values have their lifetimes.
        var through = Timestamp.zero
    }

    package static let start = MergePosition(stage: .seams)

    package var stage: Stage
    /// The next key of the values, or the next row of the expiries.
    var key = Bytes()
    /// The version up to which the receiver has all changes, or the version of the next row.
    var version = Timestamp.zero
    /// Nil at the start, and in the stored pages of cluster version 4.
    var lifetimes: Lifetimes?

    /// Returns another position of the same merge.
    func moved(to stage: Stage, key: Bytes = Bytes(), version: Timestamp? = nil) -> MergePosition {
        MergePosition(
            stage: stage, key: key, version: version ?? self.version, lifetimes: lifetimes)
    }
}

extension MergePosition {
    private static let lifetimesFlag: UInt8 = 0x80

    /// Layout: stage and flag 1 · key · version 8 · (floor 8 · through 8) if flagged.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(stage.rawValue | (lifetimes == nil ? 0 : MergePosition.lifetimesFlag))
        writer.lengthPrefixed(key)
        writer.identifier(version)
        guard let lifetimes else { return }
        writer.identifier(lifetimes.floor)
        writer.identifier(lifetimes.through)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let stage = Stage(rawValue: byte & ~MergePosition.lifetimesFlag) else {
            throw .unknownKind(field: "stage of a merge", value: UInt64(byte))
        }
        self.init(
            stage: stage, key: try reader.rangeBound(),
            version: try reader.identifier(Timestamp.self))
        guard byte & MergePosition.lifetimesFlag != 0 else { return }
        lifetimes = Lifetimes(
            floor: try reader.identifier(Timestamp.self),
            through: try reader.identifier(Timestamp.self))
    }
}

/// A part of a source's state, as the receiver's log stores it.
package struct MergePage: Hashable, Sendable {
    enum Content: Hashable, Sendable {
        case seams(Seams)
        case items([BackupItem])
        case lifetimes([CopiedLifetime])
        /// The last page, with which the receiver takes the keys over.
        case end(SessionCopy, rulesFloor: Timestamp)
    }

    /// The largest size of the items. With its plan, a page stays within `Limits.commandBytesMax`.
    static let bytesMax = Limits.transactionBytesMax - (256 << 10)

    var content: Content
    /// The source's last version. The receiver's entry gets a higher version.
    package var version: Timestamp
    /// The position of the next page; nil after the last page.
    package var next: MergePosition?

    var items: [BackupItem] { if case .items(let items) = content { items } else { [] } }

    var lifetimes: [CopiedLifetime] { if case .lifetimes(let all) = content { all } else { [] } }

    /// An upper bound for the size of the items, in bytes.
    package var byteCount: Int {
        items.reduce(0) { $0 + $1.byteCount } + lifetimes.reduce(0) { $0 + $1.byteCount }
    }

    /// Whether the page concerns only `keys`, and no version above its own.
    func isWithin(_ keys: KeyInterval) -> Bool {
        if case .seams(let seams) = content {
            return seams.all.allSatisfy { keys.contains($0.key) }
        }
        if case .lifetimes(let all) = content {
            return all.allSatisfy { keys.contains($0.key) && $0.version <= version }
        }
        return items.allSatisfy { item in
            guard keys.contains(item.key), item.version > .zero, item.version <= version else {
                return false
            }
            guard case .deleteRange(let end) = item.content else {
                return item.key.count <= Limits.keyBytesMax
            }
            return KeyInterval(lower: item.key, upper: end).clipped(to: keys).upper == end
        }
    }
}

extension MergePage {
    /// Layout: version 8 · kind 1 · content · next position, except on the last page.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(version)
        switch content {
        case .seams(let seams):
            writer.uint8(1)
            seams.encode(to: &writer)
        case .items(let items):
            writer.uint8(2)
            writer.uint32(UInt32(items.count))
            for item in items { item.encode(to: &writer) }
        case .end(let sessions, let rulesFloor):
            writer.uint8(3)
            sessions.encode(to: &writer)
            writer.identifier(rulesFloor)
        case .lifetimes(let lifetimes):
            writer.uint8(4)
            writer.uint32(UInt32(lifetimes.count))
            for lifetime in lifetimes { lifetime.encode(to: &writer) }
        }
        next?.encode(to: &writer)
    }

    /// Reads a page of the source with these `keys`.
    package init(from reader: inout ByteReader, of keys: KeyInterval) throws(DecodingError) {
        version = try reader.identifier(Timestamp.self)
        let kind = try reader.uint8()
        switch kind {
        case 1: content = .seams(try Seams(from: &reader))
        case 2:
            var items: [BackupItem] = []
            for _ in 0..<(try reader.count("items", itemBytes: 13)) {
                items.append(try BackupItem(from: &reader))
            }
            content = .items(items)
        case 3:
            content = .end(
                try SessionCopy(from: &reader), rulesFloor: try reader.identifier(Timestamp.self))
        case 4:
            let count = try reader.count(
                "lifetimes", itemBytes: CopiedLifetime.fieldBytes, atMost: CopiedLifetime.countMax)
            var lifetimes: [CopiedLifetime] = []
            for _ in 0..<count { lifetimes.append(try CopiedLifetime(from: &reader)) }
            content = .lifetimes(lifetimes)
        default: throw .unknownKind(field: "page of a merge", value: UInt64(kind))
        }
        next = kind == 3 ? nil : try MergePosition(from: &reader)
        guard version.rawValue < Limits.numberBound, byteCount <= MergePage.bytesMax, isWithin(keys)
        else { throw .malformed("a page that does not fit its merge") }
    }
}
