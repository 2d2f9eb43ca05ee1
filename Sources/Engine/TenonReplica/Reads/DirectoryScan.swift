package import TenonCore
package import TenonDirectory
import TenonKV
import TenonNodeSettings
package import TenonStore

/// Reads and decodes the whole content of tablet 1, one page in each turn (Rule S9).
package struct DirectoryScan {
    package enum Step {
        /// These blocks must be loaded first, and then passed to ``add(_:)``.
        case needs(BlockRead)
        case more
        /// The scan has all records of this version, and ends. The caller finishes the state.
        case read(DirectoryState, at: Timestamp)
        case malformed(DecodingError)
        /// The version of the scan is no longer readable. A new scan must begin.
        case stale
        /// A job is loading blocks, or the caller is finishing the state.
        case waiting
    }

    /// The last entry that was applied when the scan began.
    package let index: LogIndex
    /// The number of pages so far.
    package private(set) var pages = 0
    private var blocks = PinnedBlocks()
    private var isWaiting = false
    private var isOver = false
    private var state = DirectoryState()
    private var token: Bytes?

    package init(at index: LogIndex) { self.index = index }

    package mutating func add(_ loaded: LoadedBlocks) {
        blocks.add(loaded)
        isWaiting = false
    }

    /// Reads the next page from the replica of tablet 1.
    package mutating func step(_ tablet: Tablet) -> Step {
        guard !isWaiting, !isOver else { return .waiting }
        let limit = tablet.configuration.turnBounds.directoryRecords
        let request = TabletScan(.everything, limit: limit, pageToken: token)
        switch tablet.machine.scan(request, blocks: blocks) {
        case .needs(let read):
            isWaiting = true
            return .needs(read)
        case .ready(.failure): return .stale
        case .ready(.success(let page)):
            do throws(DecodingError) {
                try state.add(page.items.map { (key: $0.key, value: $0.value) })
            } catch {
                return .malformed(error)
            }
            token = page.pageToken
            blocks = PinnedBlocks()
            pages += 1
            guard token == nil else { return .more }
            isOver = true
            return .read(exchange(&state, with: DirectoryState()), at: page.at)
        }
    }
}
