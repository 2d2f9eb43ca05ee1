internal import TenonCore
internal import TenonDirectory
internal import TenonWire

/// An operator who merges and splits tablets during the whole load, so that the faults of a run
/// meet all steps of a merge (Rules M1 to M6).
///
/// A new border lies between the keys of two workloads, or inside one of the given rooms.
final class Merger {
    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    private let pauseMax: Int
    private let rooms: [KeyRoom]
    private var draws: SeededGenerator

    /// - Parameter pauseMax: the longest time between two orders, in ms.
    init(_ cluster: SimulatedCluster, pauseMax: Int, cutting rooms: [KeyRoom], seed: UInt64) {
        self.rooms = rooms
        self.cluster = cluster
        self.pauseMax = pauseMax
        client = cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0x3E26_E125)
    }

    /// Gives orders until `end`.
    func run(until end: Instant) {
        let pause = TimeSpan.milliseconds(1 + Int(draws.below(UInt64(max(1, pauseMax)))))
        guard cluster.now + pause + .seconds(1) < end else { return }
        cluster.schedule(after: pause) { [self] in
            guard let order = nextOrder() else { return run(until: end) }
            client.start(.direct(order), tablet: .directory, within: .milliseconds(500)) {
                [self] _ in run(until: end)
            }
        }
    }

    private func nextOrder() -> DirectoryOrder? {
        guard let directory = cluster.newestDirectory else { return nil }
        let sources = directory.tablets.filter { $0.keyspace == .default }.dropFirst()
        let count = cluster.options.tabletCount
        if draws.below(UInt64(2 * count + min(2, rooms.count / 2))) < sources.count {
            return .mergeTablet(draws.pick(Array(sources)).id)
        }
        let long = cluster.options.clients.stretch.key(nextBorder())
        let border = long[0..<min(long.count, Limits.borderBytesMax)]
        return directory.tablet(of: .default, holding: border).map {
            .splitTablet($0.id, at: border)
        }
    }

    private func nextBorder() -> Bytes {
        if !rooms.isEmpty, draws.happens(percent: 85) {
            // The workloads have from two to 24 keys in a room.
            let highest: UInt64 = draws.pick([1, 4, 4, 23])
            let (room, number) = (draws.pick(rooms), 1 + Int(draws.below(highest)))
            // A few borders lie among the future keys of a sequence.
            let time = Timestamp(cluster.wallTime.later(by: .milliseconds(number > 4 ? 200 : 0)))
            return AppendWorkload.border(in: room, at: time) ?? room.key(number)
        }
        let lower = draws.pick(InitialDirectory.tablets(count: cluster.options.tabletCount)).lower
        return KeyRoom.border(of: draws.pick(WorkloadCatalogue.general), inTabletFrom: lower)
    }
}
