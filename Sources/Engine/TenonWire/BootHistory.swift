package import TenonCore

/// A moment in the life of a data folder: a boot, and a position of the log during this boot.
package struct BootPoint: Hashable, Sendable {
    package var boot: BootNumber
    package var nonce: UInt64
    package var position: UInt64

    package init(boot: BootNumber, nonce: UInt64, position: UInt64) {
        self.boot = boot
        self.nonce = nonce
        self.position = position
    }

    /// Layout: count 4 · (boot 8 · nonce 8 · position 8) for each.
    static func encode(_ points: [BootPoint], to writer: inout ByteWriter) {
        writer.uint32(UInt32(points.count))
        for point in points {
            writer.identifier(point.boot)
            writer.uint64(point.nonce)
            writer.uint64(point.position)
        }
    }

    static func list(from reader: inout ByteReader) throws(DecodingError) -> [BootPoint] {
        var points: [BootPoint] = []
        for _ in 0..<(try reader.count("boots", itemBytes: 24, atMost: BootHistory.bootsMax)) {
            points.append(
                BootPoint(
                    boot: try reader.identifier(BootNumber.self), nonce: try reader.uint64(),
                    position: try reader.uint64()))
        }
        return points
    }
}

/// The last boots of a data folder, each with the position at which it found the log (Rule I2).
///
/// A folder *contains* a ``BootPoint`` if it has lived through this point. Later writes and boots
/// do not change the answer, so a late message ends no healthy node, and a refusal does not lapse.
package struct BootHistory: Hashable, Sendable {
    /// The most boots in a history. They take 768 bytes of a hello.
    package static let bootsMax = 32
    /// An operator accepts an old folder by raising its boot number to a multiple of this span.
    private static let acceptanceSpan: UInt64 = 10_000_000

    /// The starts of the boots, oldest first. The last one is ``current``.
    package let starts: [BootPoint]
    package let current: BootPoint

    /// - Parameter earlier: the starts before `current`, without a gap; empty if they are unknown.
    package init(_ current: BootPoint, after earlier: [BootPoint]) {
        self.current = current
        starts =
            Array(earlier.filter { $0.boot < current.boot }.suffix(Self.bootsMax - 1)) + [current]
    }

    /// Returns a boot number from which no point up to `boot` counts against a folder.
    package static func accepted(after boot: BootNumber) -> BootNumber {
        BootNumber((boot.rawValue / acceptanceSpan + 1) &* acceptanceSpan)
    }

    /// Returns the evidence that the folder lacks `point`, as a sentence without its subject.
    /// Returns nil if the folder contains the point.
    package func contradiction(of point: BootPoint) -> String? {
        if current.boot >= BootHistory.accepted(after: point.boot) { return nil }
        if point.boot == current.boot {
            return point.nonce == current.nonce
                ? nil
                : "has started twice from the same state: its folder was rolled back or cloned"
        }
        guard let next = starts.first(where: { $0.boot > point.boot }) else {
            return "comes with boot \(current.boot) after boot \(point.boot): "
                + "its folder was rolled back or cloned"
        }
        if let own = starts.last(where: { $0.boot <= point.boot }),
            own.boot != point.boot || own.nonce != point.nonce
        {
            return "does not know its boot \(point.boot): its folder was rolled back or cloned"
        }
        guard next.position < point.position else { return nil }
        return "began boot \(next.boot) with its log at \(next.position), but it was at "
            + "\(point.position): its folder was rolled back, or its log has lost its end"
    }
}
