import TenonCore
import TenonDispatch
import TenonWire
import Testing

@testable import TenonClient

/// The lanes of a watch, without a cluster.
@Suite struct WatchProgressTests {
    @Test(arguments: [false, true])
    func `the lanes of merged tablets become one`(isInOrder: Bool) throws {
        let parts = [
            WatchPosition.Part(from: "", to: "m", version: Version(10)),
            WatchPosition.Part(from: "m", to: nil, version: Version(20)),
        ]
        let merged = TabletDescriptor(
            id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil)
        var progress = WatchProgress(parts, isInOrder: isInOrder)
        progress.divide(among: [merged])

        let behind = progress.nextPolls()
        try #require(behind.count == 1)
        #expect(behind[0].request.reaching == Version(20))
        let changes = [Version(15), Version(25)].map { VersionedChange(.delete(key: "a"), at: $0) }
        progress.received(ChangeBatch(changes: changes, through: Version(30)), for: behind[0].poll)
        let reported = [progress.nextEvent()?.version, progress.nextEvent()?.version]
        #expect(reported == [Version(15), nil])

        let joined = progress.nextPolls().map(\.request)
        #expect(joined == [WatchRequest(from: "", to: nil, after: Version(20))])
        #expect(progress.position.count == 1)
    }
}
