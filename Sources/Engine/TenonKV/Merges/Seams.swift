package import TenonCore

/// A former border inside a merged tablet, with the history of the keys up to the next seam.
struct Seam: Hashable, Sendable {
    var key: Bytes
    /// The version at which the border has vanished.
    var joinedAt = Timestamp.newest
    /// The version at which the keys have last come to another tablet.
    var movedAt = Timestamp.newest
    /// The oldest version at which the keys can be read.
    var floor: Timestamp
    /// No key has changed after ``floor``, up to this version. So a read in this span can be served
    /// at any other version in it, even if the tablet's own floor is higher than the read.
    var quietThrough = Timestamp.newest

    fileprivate func floor(under tabletFloor: Timestamp) -> Timestamp {
        tabletFloor <= quietThrough ? floor : max(floor, tabletFloor)
    }
}

/// The seams of a tablet, in the order of their keys (Rule M5).
///
/// Before a merge, both tablets have their own versions and history floors. Scans and watches still
/// use these versions afterwards. A seam ends when the history floor has passed its merge.
package struct Seams: Hashable, Sendable {
    /// The largest number of seams of a tablet, whose flush record contains them.
    static let countMax = 256

    private(set) var all: [Seam] = []

    // MARK: Reads

    /// Returns the oldest version at which all of `keys` can be read.
    func floor(in keys: KeyInterval, under tabletFloor: Timestamp) -> Timestamp {
        guard let first = all.first, !keys.isEmpty else { return tabletFloor }
        return all[places(in: keys)].reduce(keys.lower < first.key ? tabletFloor : .zero) {
            max($0, $1.floor(under: tabletFloor))
        }
    }

    /// Returns the keys that shared a tablet with the next key of a scan, at the scan's version.
    func formerTablet(of token: PageToken) -> KeyInterval {
        guard let version = token.version, !isPlanted(.scanCrossesSeam) else { return .everything }
        let borders = all.filter { version < $0.joinedAt }.map(\.key)
        let below = borders.prefix { token.isReversed ? $0 < token.key : $0 <= token.key }
        return KeyInterval(
            lower: below.last ?? Bytes(), upper: borders.dropFirst(below.count).first)
    }

    /// Returns the highest history floor that spares the readers of the merges after `version`.
    package func floorMax(forMergesAfter version: Timestamp) -> Timestamp {
        all.filter { $0.movedAt > version }.map(\.quietThrough).min() ?? .newest
    }

    /// Returns the places of the seams whose keys overlap `keys`.
    private func places(in keys: KeyInterval) -> Range<Int> {
        let end = keys.upper.flatMap { upper in all.firstIndex { $0.key >= upper } } ?? all.count
        return min(all.lastIndex { $0.key <= keys.lower } ?? 0, end)..<end
    }

    // MARK: Changes

    /// Returns the seams that a source with these seams and `keys` brings to its receiver.
    func handedOver(with keys: KeyInterval, under tabletFloor: Timestamp) -> Seams {
        let first = all.last { $0.key <= keys.lower }?.floor(under: tabletFloor) ?? tabletFloor
        let inner = all.filter { $0.key > keys.lower }.map {
            Seam(key: $0.key, joinedAt: $0.joinedAt, floor: $0.floor(under: tabletFloor))
        }
        return Seams(all: [Seam(key: keys.lower, floor: first)] + inner)
    }

    /// Notes a change that the receiver has copied. Up to its own floor, the receiver's store keeps
    /// only the last change of each key.
    mutating func note(_ item: BackupItem, under tabletFloor: Timestamp) {
        guard let first = all.lastIndex(where: { $0.key <= item.key }) else { return }
        var touched = first..<first + 1
        if case .deleteRange(let end) = item.content {
            touched = places(in: KeyInterval(lower: item.key, upper: end))
        }
        for place in touched where item.version > all[place].floor {
            if item.version <= tabletFloor {
                all[place].floor = item.version
            } else {
                all[place].quietThrough = min(all[place].quietThrough, item.version.previous)
            }
        }
    }

    /// Adds the seams of a merge that ends at `version`.
    mutating func append(_ incoming: Seams, at version: Timestamp) {
        all += incoming.all.map {
            Seam(
                key: $0.key, joinedAt: min($0.joinedAt, version), movedAt: version, floor: $0.floor,
                quietThrough: isPlanted(.mergeEndsHistory) ? .zero : min($0.quietThrough, version))
        }
    }

    mutating func removePassed(by floor: Timestamp) { all.removeAll { $0.movedAt <= floor } }

    mutating func remove(from key: Bytes) { all.removeAll { $0.key >= key } }
}

extension Seams {
    /// Layout: count 4 · (key · joined at 8 · moved at 8 · floor 8 · quiet through 8)…
    func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(all.count))
        for seam in all {
            writer.lengthPrefixed(seam.key)
            for version in [seam.joinedAt, seam.movedAt, seam.floor, seam.quietThrough] {
                writer.identifier(version)
            }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        for _ in 0..<(try reader.count("seams", itemBytes: 36, atMost: Seams.countMax + 1)) {
            let key = try reader.lengthPrefixedBytes("seam", atMost: Limits.borderBytesMax)
            guard all.last.map({ $0.key < key }) ?? true else { throw .malformed("order of seams") }
            all.append(
                Seam(
                    key: key.compacted(), joinedAt: try reader.identifier(Timestamp.self),
                    movedAt: try reader.identifier(Timestamp.self),
                    floor: try reader.identifier(Timestamp.self),
                    quietThrough: try reader.identifier(Timestamp.self)))
        }
    }
}
