import TenonCore
import TenonKV
import TenonStore

/// Reads the whole content of tablet 1, one page in each turn (Rule S9).
struct DirectoryScan {
    enum Step {
        /// These blocks must be loaded first, and then passed to ``add(_:)``.
        case needs(BlockRead)
        case more
        case done([(key: Bytes, value: StoredValue)], at: Timestamp)
        /// The version of the scan is no longer readable. A new scan must begin.
        case stale
        /// A job is loading blocks.
        case waiting
    }

    /// The last entry that was applied when the scan began.
    let index: LogIndex
    private var blocks = PinnedBlocks()
    private var isWaiting = false
    private var items: [(key: Bytes, value: StoredValue)] = []
    private var token: Bytes?

    init(at index: LogIndex) { self.index = index }

    mutating func add(_ loaded: LoadedBlocks) {
        blocks.add(loaded)
        isWaiting = false
    }

    mutating func step(_ machine: StateMachine) -> Step {
        guard !isWaiting else { return .waiting }
        let request = TabletScan(.everything, pageToken: token)
        switch machine.scan(request, blocks: blocks) {
        case .needs(let read):
            isWaiting = true
            return .needs(read)
        case .ready(.failure): return .stale
        case .ready(.success(let page)):
            items += page.items.map { ($0.key, $0.value) }
            token = page.pageToken
            blocks = PinnedBlocks()
            return token == nil ? .done(items, at: page.at) : .more
        }
    }
}
