package import TenonCore

/// Ties the positions of walks that do not follow the keys to a tablet's generation (Rule M8).
///
/// After a merge, the walk would miss the source's items before the position. So it begins again.
/// Clients only pass a position on, and accept repeated items.
///
///     row  0xFFFFFFFF · generation 8 · row of the walk
extension BackupRequest {
    private static let mark: Bytes = [.max, .max, .max, .max]

    private var ignoresKeyOrder: Bool {
        subject.isOrderedByTime && !isPlanted(.backupKeepsPosition)
    }

    private static func prefix(for generation: Generation) -> Bytes {
        var writer = ByteWriter()
        writer.raw(mark)
        writer.identifier(generation)
        return Bytes(writer.take())
    }

    /// Returns the request with the position of the walk, or with none if the position is void.
    package func resumed(in generation: Generation) -> BackupRequest {
        guard ignoresKeyOrder, let row = position?.row else { return self }
        let prefix = BackupRequest.prefix(for: generation)
        var request = self
        if row.starts(with: prefix) {
            request.position?.row = row[prefix.count..<row.count]
        } else {
            request.position = nil
        }
        return request
    }

    /// Returns the answer to this request with the position for the client.
    package func tying(_ page: BackupPage, to generation: Generation) -> BackupPage {
        guard ignoresKeyOrder, let row = page.position?.row else { return page }
        var tied = page
        tied.position?.row = Bytes(BackupRequest.prefix(for: generation).array + row.array)
        return tied
    }
}
