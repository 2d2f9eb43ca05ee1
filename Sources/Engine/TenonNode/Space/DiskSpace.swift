import TenonCore

/// The components that keep a node's disk from filling up.
struct DiskSpace {
    /// The path of the data folder.
    let folder: String
    var reserve: DiskReserve
    var reclaiming: ReclaimQueue

    init(_ start: NodeStart, now: Instant) {
        let configuration = start.configuration
        folder = start.dataFolder
        reserve = DiskReserve(configuration.store)
        reclaiming = ReclaimQueue(configuration, now: now)
    }
}
