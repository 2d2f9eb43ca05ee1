import TenonCore
import TenonDispatch
import TenonSimulator
import TenonWire
import Testing

/// Stored positions of watches whose tablets merge (Rules S11, M5).
struct MergedWatchTests {
    /// Returns the versions that a watch reports in a few rounds; nil if a request is refused.
    private func versions(after position: [WatchProgress.Part], on stage: MergeStage)
        -> [Timestamp]?
    {
        var progress = WatchProgress(position, isInOrder: true)
        progress.divide(among: stage.tablets)
        var versions: [Timestamp] = []
        for _ in 0..<4 {
            for (poll, _, var request) in progress.nextPolls() {
                (request.mayWait, request.staleness) = (false, .none)
                guard case .changes(let batch) = stage.answer(to: .watch(request)) else {
                    return nil
                }
                progress.received(batch, for: poll)
            }
            while let event = progress.nextEvent() { versions.append(event.version) }
        }
        return versions
    }

    @Test(arguments: [["a", "z"], ["z", "a"]] as [[Bytes]])
    func `the position of idle tablets lasts for one retention after their merge`(keys: [Bytes])
        throws
    {
        let stage = try MergeStage(retention: .seconds(4))
        try stage.split()
        for key in keys {
            try stage.put(key, "1")
            stage.cluster.run(for: .seconds(10))
        }
        let position = try stage.tablets.map { tablet in
            guard
                case .value(_, let point) = stage.answer(
                    to: .get(key: tablet.lower.successor, at: nil))
            else { throw BrokenPromise(promise: "a read succeeds") }
            return WatchProgress.Part(from: tablet.lower, to: tablet.upper, version: point.version)
        }
        try stage.merge()
        let written = try keys.map { try stage.put($0, "2") }
        stage.cluster.run(for: .seconds(2))
        #expect(versions(after: position, on: stage) == written)
        // Clients from before logic version 4 ask for each part on its own.
        let separate = position.flatMap { versions(after: [$0], on: stage) ?? [] }
        #expect(separate.sorted() == written)
        stage.cluster.run(for: .seconds(8))
        #expect(versions(after: position, on: stage) == nil)
    }
}
