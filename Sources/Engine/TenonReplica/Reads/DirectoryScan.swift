package import TenonCore
package import TenonDirectory
import TenonKV
package import TenonStore

/// Reads and decodes the whole content of tablet 1, one page in each turn (Rule S9).
package struct DirectoryScan {
    package enum Step {
        /// These blocks must be loaded first, and then passed to ``add(_:)``.
        case needs(BlockRead)
        case more
        case done(DirectoryState)
        case malformed(DecodingError)
        /// The version of the scan is no longer readable. A new scan must begin.
        case stale
        /// A job is loading blocks.
        case waiting
    }

    /// The records of a page: a few milliseconds of work.
    static let recordsPerTurn = 1_024

    /// The last entry that was applied when the scan began.
    package let index: LogIndex
    private var blocks = PinnedBlocks()
    private var isWaiting = false
    private var state = DirectoryState()
    private var token: Bytes?

    package init(at index: LogIndex) { self.index = index }

    package mutating func add(_ loaded: LoadedBlocks) {
        blocks.add(loaded)
        isWaiting = false
    }

    /// Reads the next page from the replica of tablet 1.
    package mutating func step(_ tablet: Tablet) -> Step {
        guard !isWaiting else { return .waiting }
        let request = TabletScan(.everything, limit: Self.recordsPerTurn, pageToken: token)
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
            guard token == nil else { return .more }
            state.finish(at: page.at)
            return .done(state)
        }
    }
}
