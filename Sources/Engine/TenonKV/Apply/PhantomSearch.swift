internal import TenonCore
internal import TenonStore

/// Searches the scanned ranges of a transaction for a *phantom*: a key that has a value, although
/// no condition names it (Rule S10).
///
/// The result depends only on the newest values, so compactions and the history floor cannot change
/// it. The search reads one page at a time, and the apply may pause between two pages (Rule S9).
final class PhantomSearch {
    /// The largest size of a page, in bytes.
    private static let pageBytesMax = 1 << 20
    /// The work of finding the start of a page, and of visiting an entry, as bytes that take as
    /// long to write.
    private static let (pageWorkBytes, stepWorkBytes) = (16 << 10, 128)

    /// The version of the transaction's command.
    let version: Timestamp
    private(set) var hasFound = false
    /// The blocks that the next page lacks; nil if it can be read.
    private(set) var awaited: BlockRead?
    /// The keys of the conditions that the search has not passed yet.
    private var named: Set<Bytes>
    /// The ranges that are left. The last one is next.
    private var rest: [StoreRange]
    private var blocks = PinnedBlocks()

    init(for transaction: Transaction, at version: Timestamp) {
        self.version = version
        named = Set(transaction.conditions.map(\.key))
        rest = transaction.scanned.reversed().map {
            StoreRange(
                from: .user($0.lower), to: $0.upper.map { .user($0) },
                bytesMax: PhantomSearch.pageBytesMax)
        }
    }

    var isFinished: Bool { hasFound || rest.isEmpty }

    /// Takes the ``awaited`` blocks.
    func add(_ loaded: LoadedBlocks) {
        blocks.add(loaded)
        awaited = nil
    }

    /// Reads the next page, unless blocks are missing. Returns the work, in bytes.
    func step(in store: Store) -> Int {
        guard var range = rest.last else { return 0 }
        range.itemsMax = named.count + 1
        let before = store.scanSteps
        var work = PhantomSearch.pageWorkBytes
        switch store.scan(range, at: .newest, blocks: blocks) {
        case .needs(let read): awaited = read
        case .ready(let page):
            for item in page.items {
                work += item.stored.bytes.count
                if named.remove(item.key.bytes) == nil { hasFound = true }
            }
            rest.removeLast()
            if let next = page.rest { rest.append(next) }
            (blocks, awaited) = (PinnedBlocks(), nil)
        }
        return work + (store.scanSteps - before) * PhantomSearch.stepWorkBytes
    }
}
