public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The position at which a scan continues. A token is valid only for the same keyspace, range and
/// direction.
///
/// Layout: format and origin · kind 1 · content. The kind decides the content:
/// ```
/// kind 1, border of a tablet: key            forward: continue at the key; reversed: below it
/// kind 2, within a tablet: tablet 8 · token  the node's token contains the key and the version
/// kind 3, over tablets: held at 8 · cut · a place of kind 2
/// ```
/// With the directory's number in place of the tablet, the version holds for all further tablets.
public struct ScanToken: Hashable, Sendable {
    /// The versions of a scan's remaining keys (Rule S16).
    struct Instant: Hashable, Sendable {
        var cut: Cut
        /// The cluster's time at which the later tablets were last told to keep their history. Nil
        /// for a cut of one version that needs no renewal.
        var heldAt: Timestamp?
    }

    let place: ScanPlace
    /// Nil if unknown.
    let origin: TokenOrigin?
    let instant: Instant?

    init(_ place: ScanPlace, origin: TokenOrigin? = nil, instant: Instant? = nil) {
        self.origin = origin
        if case .within(let tablet, let token) = place, instant?.heldAt == nil,
            instant != nil || tablet == .directory, let version = place.token?.version
        {
            self.place = .within(.directory, token: token)
            self.instant = Instant(cut: Cut(at: version))
        } else {
            self.place = place
            self.instant = instant
        }
    }

    /// The longest token, in bytes: that of a node, with the fields before it. A cut can have one
    /// further section, for the tablets that did not answer.
    package static let bytesMax =
        ScanRequest.pageTokenBytesMax + Cut.bytesMax + Limits.borderBytesMax + 128

    private static let borderKind: UInt8 = 1
    private static let withinKind: UInt8 = 2
    private static let instantKind: UInt8 = 3

    /// Restores a token from its ``bytes``.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if the bytes are not a token.
    public init(bytes: Bytes) throws { try self.init(parsing: bytes) }

    /// Restores a token. Callers within this package get a typed error.
    package init(parsing bytes: Bytes) throws(TenonError) {
        do {
            guard bytes.count <= Self.bytesMax else { throw DecodingError.malformed("length") }
            var reader = ByteReader(bytes)
            let origin = try TokenOrigin.decode(from: &reader)
            var kind = try reader.uint8()
            var instant: Instant?
            if kind == Self.instantKind {
                let heldAt = try reader.identifier(Timestamp.self)
                instant = Instant(cut: try Cut(from: &reader), heldAt: heldAt)
                kind = try reader.uint8()
            }
            self.init(try Self.place(of: kind, from: &reader), origin: origin, instant: instant)
        } catch {
            throw TenonError(
                .invalid, .notApplied,
                "invalid page token: pass the token of the previous page unchanged")
        }
    }

    /// The token as bytes, for example to send it to another process.
    public var bytes: Bytes {
        var writer = ByteWriter(capacity: 32)
        TokenOrigin.encode(origin, to: &writer)
        if let instant, let heldAt = instant.heldAt {
            writer.uint8(ScanToken.instantKind)
            writer.identifier(heldAt)
            instant.cut.encode(to: &writer)
        }
        switch place {
        case .border(let key):
            writer.uint8(ScanToken.borderKind)
            writer.raw(key)
        case .within(let tablet, let token):
            writer.uint8(ScanToken.withinKind)
            writer.identifier(tablet)
            writer.raw(token)
        }
        return Bytes(writer.take())
    }

    private static func place(of kind: UInt8, from reader: inout ByteReader) throws(DecodingError)
        -> ScanPlace
    {
        switch kind {
        case borderKind: return .border(reader.rest())
        case withinKind:
            let tablet = try reader.identifier(TabletID.self)
            let token = reader.rest()
            let bound = ScanRequest.pageTokenBytesMax
            guard token.count <= bound else {
                throw .tooLong(field: "page token", count: token.count, bound: bound)
            }
            return .within(tablet, token: token)
        default: throw .unknownKind(field: "page token", value: UInt64(kind))
        }
    }
}
