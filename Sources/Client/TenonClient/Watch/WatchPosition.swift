public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The point up to which a watch has reported all changes. A new watch can continue there.
///
/// A position is valid in the same keyspace of the same cluster, for the same range or a part of it.
public struct WatchPosition: Hashable, Sendable {
    typealias Part = WatchProgress.Part

    /// The longest position, in bytes. It has a border and a version for each tablet.
    static let bytesMax = 16 << 20

    /// The parts, in the order of keys and without gaps.
    let parts: [Part]
    /// The epoch in which the changes were reported (Rule C10); 0 if unknown.
    let epoch: Epoch
    /// The keyspace in which the changes were reported; nil if unknown.
    let origin: TokenOrigin?

    init(_ parts: [Part], epoch: Epoch, origin: TokenOrigin? = nil) {
        self.parts = parts
        self.epoch = epoch
        self.origin = origin
    }

    /// Creates the position after a version, for all keys. Use the version of an earlier read.
    public init(after version: Version) {
        self.init([Part(from: Bytes(), version: version)], epoch: Epoch(0))
    }

    /// Restores a position from its ``bytes``.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if the bytes are not a position.
    public init(bytes: Bytes) throws {
        do throws(DecodingError) {
            guard bytes.count <= Self.bytesMax else { throw .malformed("length") }
            var reader = ByteReader(bytes)
            let origin = try TokenOrigin.decode(from: &reader)
            let epoch = try reader.identifier(Epoch.self)
            var from: Bytes? = try reader.key()
            var parts: [Part] = []
            while let lower = from, !reader.isAtEnd {
                let version = try reader.identifier(Version.self)
                from = try reader.flag("end") ? reader.rangeBound() : nil
                guard from.map({ lower < $0 }) ?? true else { throw .malformed("order") }
                parts.append(Part(from: lower, to: from, version: version))
            }
            try reader.finish()
            self.init(parts, epoch: epoch, origin: origin)
        } catch {
            throw TenonError(
                .invalid, .notApplied, "invalid position: pass the position of an event unchanged")
        }
    }

    /// The position as bytes, for example to store it beside the results of the events.
    public var bytes: Bytes {
        var writer = ByteWriter()
        TokenOrigin.encode(origin, to: &writer)
        writer.identifier(epoch)
        writer.lengthPrefixed(parts.first?.from ?? Bytes())
        for part in parts {
            writer.identifier(part.version)
            writer.flag(part.to != nil)
            if let to = part.to { writer.lengthPrefixed(to) }
        }
        return Bytes(writer.take())
    }

    /// Returns the position for a range; nil if this position does not cover the range.
    func clipped(from: Bytes, to: Bytes?) -> WatchPosition? {
        let inside = parts.compactMap { $0.clipped(from: from, to: to) }
        guard inside.first?.from == from, inside.last?.to == to else { return nil }
        return WatchPosition(inside, epoch: epoch, origin: origin)
    }
}
