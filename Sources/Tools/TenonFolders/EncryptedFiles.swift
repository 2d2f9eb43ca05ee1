import FoundationEssentials
internal import TenonCompression
internal import TenonCore
internal import TenonKeys
internal import TenonLog
internal import TenonStore
internal import TenonWire

/// Decrypts the parts of logs, tables, small files and backups for a ``CanarySearch``.
///
/// Each function returns nil for a part that is damaged, or whose key is not at hand.
struct EncryptedFiles: Sendable {
    /// Returns up to `count` bytes of a file.
    typealias Reader = (_ count: Int, _ offset: Int) throws -> Bytes

    /// The size of a full box in a backup's file.
    private static let backupBoxBytes = (64 << 10) + SealedBox.overheadBytes
    /// The sizes of a block's header, and of the footer of an encrypted table.
    private static let blockHeaderBytes = 20
    private static let footerBytes = 80 + KeyStamp.tagBytes

    private let keyring: OpenSSLKeyring

    init(_ keys: [KeyRecord]) {
        keyring = OpenSSLKeyring(keys.filter(\.hasMaterial).map { DataKey($0) }, current: .plain)
    }

    /// Whether a file begins with an encrypted block: version 2, a kind, an algorithm, and zeros.
    static func isTable(_ head: Bytes) -> Bool {
        head.count >= blockHeaderBytes && head[4] == 2 && (1...5).contains(head[5])
            && head[6] <= 1 && head[7..<10].array == [0, 0, 0]
    }

    func batch(at offset: Int, _ read: Reader) throws -> [UInt8]? {
        guard
            let count = LooseBatch.bytes(announcedIn: try read(PlainFrame.peekBytes, offset).array),
            let batch = LooseBatch(try read(count, offset).array),
            let key = try? FileKey(batch.stamp, from: keyring)
        else { return nil }
        return batch.content(key: key)
    }

    /// Returns the content of a small file or of a backup's file. Its tags cover a part of `path`.
    func boxes(_ file: [UInt8], at path: String) -> [UInt8]? {
        let parts = path.split(separator: "/")
        let names = parts.indices.reversed().map { parts[$0...].joined(separator: "/") }
        for purpose in names.prefix(1) + [ClosedStore.manifestPurpose] {
            if let content = try? SealedBox.open(file, purpose: purpose, with: keyring) {
                return content
            }
        }
        let starts = stride(from: 0, to: file.count, by: Self.backupBoxBytes)
        for name in names {
            let chunks = try? starts.enumerated().map { place, start -> [UInt8] in
                let box = Array(file[start...].prefix(Self.backupBoxBytes))
                guard SealedBox.key(of: box) != .plain else { throw KeyError.tampered }
                return try SealedBox.open(box, purpose: "backup \(name) \(place)", with: keyring)
            }
            if let chunks { return chunks.flatMap { $0 } }
        }
        return nil
    }

    /// Whether a block of a table passes `test`. The manifest beside the table has its salt.
    func table(at path: String, bytes: Int, _ read: Reader, has test: ([UInt8]) -> Bool) throws
        -> Bool?
    {
        let url = URL(fileURLWithPath: path)
        let beside = url.deletingLastPathComponent().appendingPathComponent("MANIFEST")
        let manifest = (try? Data(contentsOf: beside)).flatMap {
            boxes([UInt8]($0), at: beside.path)
        }
        let entry = ClosedStore.stamps(inManifest: manifest ?? []).first {
            $0.file == url.lastPathComponent
        }
        guard let entry, let key = try? FileKey(entry.stamp, from: keyring) else { return nil }
        var offset = 0
        while offset < bytes - Self.footerBytes {
            let header = try read(Self.blockHeaderBytes, offset)
            guard Self.isTable(header) else { return nil }
            var sizes = ByteReader(header[12..<header.count])
            let (plainBytes, storedBytes) = (Int(try sizes.uint32()), Int(try sizes.uint32()))
            let stored = try read(min(storedBytes, bytes), offset + header.count)
            guard
                let opened = try? key.sealer.open(
                    stored, nonce: UInt64(offset), authenticating: header[4..<header.count]),
                let content = header[6] == 0
                    ? opened : try? LZ4.decompress(Bytes(opened), size: plainBytes)
            else { return nil }
            if test(content) { return true }
            offset += header.count + storedBytes
        }
        return false
    }
}
