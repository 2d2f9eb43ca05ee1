import TenonClient
import TenonCore

/// Items that the replicas of a cluster send, as they would for a round of a backup.
final class LiveRun: ItemRun {
    /// The largest size of the items that are sorted in memory, in bytes.
    private static let unorderedBytesMax = 128 << 20

    private(set) var current: BackupItem?
    private let subject: UndoSubject
    /// The request for the next page; nil after the last page.
    private var request: BackupRequest?
    private var items = ArraySlice<BackupItem>()

    init(_ request: BackupRequest, of subject: UndoSubject) {
        self.request = request
        self.subject = subject
    }

    /// Returns the runs with the changes of `keys` after a version.
    ///
    /// - Parameter subjects: the kinds of the items.
    static func changes(
        _ subjects: [BackupRequest.Subject], of keys: KeyInterval, after: Timestamp,
        through: Timestamp, in subject: UndoSubject
    ) -> [RunMerge.Run] {
        guard after < through else { return [] }
        return subjects.map {
            let request = BackupRequest($0, of: keys, after: after, through: through)
            return RunMerge.Run(firstKey: keys.lower, reader: LiveRun(request, of: subject))
        }
    }

    func advance() async throws {
        if request?.subject.isOrderedByTime == true { items = try await allItemsInOrder()[...] }
        while items.isEmpty, let page = try await nextPage() { items = page[...] }
        current = items.popFirst()
    }

    private func allItemsInOrder() async throws -> [BackupItem] {
        var (all, bytes) = ([BackupItem](), 0)
        while let page = try await nextPage() {
            for var item in page {
                item.key = item.key.compacted()
                bytes += item.byteCount + MemoryLayout<BackupItem>.stride
                all.append(item)
            }
            guard bytes <= Self.unorderedBytesMax else {
                throw BackupError(
                    .refused,
                    "the cluster has too many TTLs and range deletions that no backup has: give "
                        + "--from with a backup that is up to date, or choose fewer keys")
            }
        }
        return all.sorted { $0.key < $1.key }
    }

    private func nextPage() async throws -> [BackupItem]? {
        guard let asked = request else { return nil }
        let page = try await subject.cluster.backupPage(asked, of: subject.id)
        request = asked.following(page)
        return page.items
    }
}
