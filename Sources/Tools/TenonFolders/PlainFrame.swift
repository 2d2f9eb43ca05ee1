internal import TenonCompression
internal import TenonCore

/// A part of a file that is not encrypted, but may be compressed.
///
/// The readers of these formats need whole folders and valid checksums. A search must also read
/// remains, so this type takes only the sizes from a header.
struct PlainFrame {
    /// Bytes that contain the sizes in each kind of header.
    static let peekBytes = 48
    /// Batches of the log begin at multiples of this offset, with ``batchMagic``.
    static let batchAlignment = 4 << 10
    static let batchMagic: Bytes = "TENONBAT"
    /// More bytes than the content of any frame.
    private static let bytesMax = 64 << 20

    let headerBytes: Int
    let storedBytes: Int
    private let plainBytes: Int

    /// Reads a `BatchHeader` of TenonLog.
    static func batch(_ header: Bytes) -> PlainFrame? {
        guard header.count >= peekBytes, header.starts(with: batchMagic), header[8] == 1 else {
            return nil
        }
        return PlainFrame(header, bytes: size(at: 20, of: header), storedAt: 40, plainAt: 44)
    }

    /// Reads the header of a `BlockFrame` of TenonStore.
    static func tableBlock(_ header: Bytes) -> PlainFrame? {
        guard header.count > 4, header[4] == 1 else { return nil }
        return PlainFrame(header, bytes: 20, storedAt: 16, plainAt: 12)
    }

    /// Reads the header of a frame from `RunWriter` of TenonBackup.
    static func backupItems(_ header: Bytes) -> PlainFrame? {
        guard size(at: 0, of: header) > 0 else { return nil }
        return PlainFrame(header, bytes: 12, storedAt: 0, plainAt: 4)
    }

    private init?(_ header: Bytes, bytes: Int, storedAt: Int, plainAt: Int) {
        headerBytes = bytes
        storedBytes = Self.size(at: storedAt, of: header)
        plainBytes = Self.size(at: plainAt, of: header)
        guard storedBytes <= plainBytes, plainBytes <= Self.bytesMax else { return nil }
    }

    /// Returns `Int.max` if the header ends before the field.
    private static func size(at offset: Int, of header: Bytes) -> Int {
        var reader = ByteReader(header[min(offset, header.count)..<header.count])
        return (try? reader.uint32()).map { Int($0) } ?? .max
    }

    /// Returns the content of the frame; nil if `stored` does not decompress.
    func content(of stored: Bytes) -> [UInt8]? {
        storedBytes == plainBytes ? stored.array : try? LZ4.decompress(stored, size: plainBytes)
    }
}
