internal import TenonCore

/// A position within the range deletions of one version.
///
/// The row has no space for a key, so it has the number of sent parts and the digest of the last
/// one. A replica with other parts sends the whole version again, which does no harm.
extension BackupPage.Position {
    /// Layout of the row: count 4 · digest 8.
    init(after sent: ArraySlice<BackupItem>) {
        guard let last = sent.last else { preconditionFailure("a position after no part") }
        var (digest, row) = (BackupDigest(), ByteWriter())
        digest.add(last)
        row.uint32(UInt32(sent.count { $0.version == last.version }))
        row.uint64(digest.sum)
        self.init(row: Bytes(row.take()), version: last.version.previous)
    }

    /// Returns the number of `parts` that earlier pages have covered.
    func partsSent(of parts: [BackupItem]) -> Int {
        var reader = ByteReader(row)
        guard let count = try? Int(reader.uint32()), count > 0, count <= parts.count else {
            return 0
        }
        return self == BackupPage.Position(after: parts[..<count]) ? count : 0
    }
}
