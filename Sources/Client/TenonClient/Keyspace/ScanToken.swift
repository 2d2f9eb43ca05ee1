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
/// ```
public struct ScanToken: Hashable, Sendable {
    let place: ScanPlace
    /// Nil if unknown.
    let origin: TokenOrigin?

    init(_ place: ScanPlace, origin: TokenOrigin? = nil) {
        self.place = place
        self.origin = origin
    }

    /// The longest token, in bytes: that of a node, with the fields before it.
    package static let bytesMax = ScanRequest.pageTokenBytesMax + 64

    private static let borderKind: UInt8 = 1
    private static let withinKind: UInt8 = 2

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
            self.init(try ScanToken.place(from: &reader), origin: origin)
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

    private static func place(from reader: inout ByteReader) throws(DecodingError) -> ScanPlace {
        let kind = try reader.uint8()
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
