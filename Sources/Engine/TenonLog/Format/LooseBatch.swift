internal import TenonCompression
package import TenonCore

/// An encrypted batch outside of an open log, such as the remains of an earlier segment use.
package struct LooseBatch {
    package let stamp: KeyStamp
    private let header: BatchHeader
    private let stored: Bytes

    /// Returns the size of the batch that begins with `head`; nil if no batch begins there.
    package static func bytes(announcedIn head: [UInt8]) -> Int? {
        BatchHeader.batchBytes(announcedIn: head)
    }

    /// Nil unless `bytes` are an encrypted batch with a whole header.
    package init?(_ bytes: [UInt8]) {
        guard let header = BatchHeader(decoding: bytes, at: 0), let stamp = header.keyStamp else {
            return nil
        }
        (self.header, self.stamp) = (header, stamp)
        stored = Bytes(sharing: bytes, in: header.bytes..<header.bytes + header.storedBytes)
    }

    /// Returns the encoded records; nil if the body is damaged, or has another key.
    package func content(key: FileKey) -> [UInt8]? {
        guard let plain = header.decrypted(stored, key: key) else { return nil }
        guard header.algorithm == .lz4 else { return plain.array }
        return try? LZ4.decompress(plain, size: header.bodyBytes)
    }
}
