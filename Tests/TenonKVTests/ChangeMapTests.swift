import TenonCore
import TenonKV
import TenonStore
import TenonTestTraits
import Testing

/// A watch that is far behind reads its range once, and not once for each batch (Rule S11).
@Suite(.needs(.optimisedEngine)) struct ChangeMapTests {
    /// Returns the versions of all changes above `start`, and the steps of the store.
    private func backlog(of tablet: TabletHarness, after start: Timestamp, usesMap: Bool) throws
        -> (versions: [Timestamp], steps: Int)
    {
        let (state, firstStep) = (tablet.state, tablet.store.scanSteps)
        var (after, versions, map) = (start, [Timestamp](), ChangeMap?.none)
        while after < state.lastVersion {
            var scan = ChangeScan(
                of: state, interval: .everything, after: after, through: state.lastVersion,
                guide: usesMap ? map.map { .follows($0) } ?? .drawsMap : .noMap, bytesMax: 16 << 10)
            var (blocks, batch) = (PinnedBlocks(), ChangeBatch?.none)
            while batch == nil {
                switch scan.step(state, blocks: blocks) {
                case .needs(let read): blocks.add(try read.run())
                case .more: blocks = PinnedBlocks()
                case .done(let done): batch = done
                case .historyGone(let floor): throw ReadError.historyGone(floor: floor)
                }
            }
            let done = try #require(batch)
            try #require(done.through > after && done.isCut == (done.through < state.lastVersion))
            versions += done.changes.map(\.version)
            (after, map) = (done.through, scan.map)
        }
        return (versions, tablet.store.scanSteps - firstStep)
    }

    /// The keys are one hot key, rising keys, or scattered keys. Scattered keys cost more once a
    /// stretch has several changes.
    @Test(arguments: [0, 1, 611], [400, 4_000])
    func `a map saves the rereading of a backlog`(stride: Int, count: Int) throws {
        let tablet = try TabletHarness()
        var written: [Timestamp] = []
        for first in Swift.stride(from: 0, to: count, by: 200) {
            let puts = (first..<first + 199).map {
                Command(operation: .put(Bytes("k\(10_000 + $0 * stride % 4_001)"), "value"))
            }
            let deletion = Command(operation: .deleteRange(from: "a", to: "b"))
            for case .written(let version) in try tablet.apply(puts + [deletion]) {
                written.append(version)
            }
            if first == 0 { try tablet.flush() }
        }
        let (versions, steps) = try backlog(of: tablet, after: .zero, usesMap: true)
        #expect(versions == written && written.count == count)
        if stride <= 1 || count == 400 { #expect(steps <= count * 3) }
        guard count == 4_000, stride > 0 else { return }
        let withoutMap = try backlog(of: tablet, after: .zero, usesMap: false).steps
        #expect(withoutMap > count * 16 && steps * 3 < withoutMap * 2)
    }
}
