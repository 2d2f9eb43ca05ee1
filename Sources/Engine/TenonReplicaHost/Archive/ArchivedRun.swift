import TenonCore
import TenonRaft

/// Consecutive entries of a tablet in a file of the ``LogArchive``.
///
/// No file outlives its process, so the layout is no stored format. With encryption, a
/// ``SealedBox`` under the log's key contains it:
///
///     tablet 8 · entries · CRC-32C 4
struct ArchivedRun: Sendable {
    /// The position before the first entry.
    let previous: LogPosition
    let last: LogIndex
    /// The runs of a node are numbered in the order of their writes.
    let number: Int
    let (file, offset, bytes): (Int, Int, Int)

    private static let purpose = "archive"

    /// Returns the size of entries in a file.
    static func bytes(of entries: [Entry], isEncrypted: Bool) -> Int {
        entries.reduce(isEncrypted ? 12 + SealedBox.overheadBytes : 12) { $0 + $1.encodedBytes }
    }

    /// Returns the bytes for the file; nil if the key cannot be used.
    func encode(_ entries: [Entry], of tablet: TabletID, _ keyring: (any Keyring)?) -> [UInt8]? {
        var writer = ByteWriter(capacity: bytes)
        writer.identifier(tablet)
        for entry in entries { entry.encode(to: &writer) }
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return try? SealedBox.seal(writer.take(), purpose: ArchivedRun.purpose, with: keyring)
    }

    /// Returns the entries in the bytes of the file; nil unless they are exactly those of this run.
    func decode(_ stored: [UInt8], of tablet: TabletID, _ keyring: (any Keyring)?) -> [Entry]? {
        guard SealedBox.key(of: stored) == keyring?.current ?? .plain,
            let content = try? SealedBox.open(stored, purpose: ArchivedRun.purpose, with: keyring),
            case let end = content.count - 4, end > 0
        else { return nil }
        var trailer = ByteReader(content, in: end..<content.count)
        var reader = ByteReader(content, in: 0..<end)
        let isWhole = (try? trailer.uint32()) == CRC32C(content, in: 0..<end).rawValue
        guard isWhole || isPlanted(.archiveUnchecked),
            (try? reader.identifier(TabletID.self)) == tablet
        else { return nil }
        var entries = [Entry]()
        var index = previous.index
        while index < last {
            index = index.next
            guard let entry = try? Entry(from: &reader), entry.index == index else { return nil }
            entries.append(entry)
        }
        return entries
    }
}
