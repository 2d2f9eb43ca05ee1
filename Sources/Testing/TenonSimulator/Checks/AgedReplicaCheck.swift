internal import TenonChecker
internal import TenonCore
internal import TenonNode
internal import TenonNodeSettings
internal import TenonStore
internal import TenonWire

extension Check {
    /// After the retention, the space, the memory and the read cost of a replica depend on its live
    /// data, not on its history (Rule S13).
    package static let garbageGoes = Check("garbage goes")
}

/// Checks the stores of a node after aging loads and a rest without any request.
///
/// The check reads the stores directly, and so changes their counters. It must be the last of a run.
struct AgedReplicaCheck {
    /// The time after the retention within which garbage must go.
    static let patience = TimeSpan.seconds(10)
    /// The bytes that a table or a memtable needs for a record, besides its key and its value.
    private static let bytesPerRecord = 64
    private static let bytesPerTombstone = 24
    /// The bytes of a store without records: sessions, other system rows, and their tables.
    private static let fixedBytes = 3 << 10

    let isEncrypted: Bool
    let workloads: [AgingWorkload]
    let tablets: [TabletDescriptor]

    /// About half of the fixed bytes of a table. A purge leaves small tables in place.
    private var bytesPerTable: Int { isEncrypted ? 256 : 128 }

    /// Checks all replicas of `host`, and that its disk has no other tables.
    func run(on host: SimulatedHost) throws(CheckFailure) {
        guard let node = host.node else { return }
        var tableBytes = 0
        for place in 0..<node.probeCount {
            let store = node.probeStore(place)
            tableBytes += store.status.diskBytes
            guard let tablet = tablets.first(where: { $0.id == node.probeID(place) }) else {
                continue
            }
            do {
                try check(store, of: tablet, node.configuration)
            } catch {
                throw CheckFailure(
                    error.check, "\(host.name), tablet \(tablet.id): \(error.message)")
            }
        }
        let files = host.disk.tree.allFiles().map(\.0).filter { $0.hasSuffix(".table") }
        let fileBytes = files.reduce(0) { $0 + (host.disk.contents(of: $1)?.count ?? 0) }
        try require(fileBytes, "bytes in \(host.name)'s files \(files)", atMost: tableBytes)
    }

    private func check(
        _ store: Store, of tablet: TabletDescriptor, _ configuration: NodeConfiguration
    ) throws(CheckFailure) {
        let status = store.status
        let keys = KeyInterval(lower: tablet.lower, upper: tablet.upper)
        var (records, bytes, steps) = (0, 0, 0)
        for workload in workloads where keys.contains(workload.load.keys.lower) {
            records += workload.live.count
            bytes +=
                workload.live.count * (workload.load.recordBytes + AgedReplicaCheck.bytesPerRecord)
            steps += try checkRecords(of: workload, in: store)
        }
        let slack = AgedReplicaCheck.fixedBytes + 2 * configuration.store.garbageBytesMin
        // Each table needs a record, except those with system rows that wait in level 0.
        let tablesMax = records + configuration.store.levelZeroTablesToCompact
        let tables = min(tablesMax, status.tablesPerLevel.reduce(0, +))
        try require(
            status.diskBytes + status.memtableBytes, "bytes of tables and memtables in \(status)",
            atMost: bytes * 3 / 2 + slack + tables * bytesPerTable)
        try require(status.pinnedBytes, "bytes of indexes and samples", atMost: bytes + 2 * slack)
        // Until a full purge, a fifth of the tables may be garbage, at worst all in tombstones.
        let garbageBytes = bytes / 4 + configuration.store.garbageBytesMin
        let isFullyPurged = configuration.fullPurgeInterval < AgedReplicaCheck.patience
        try require(
            steps, "steps for a scan of \(records) records",
            atMost: records
                + (isFullyPurged ? 0 : garbageBytes / AgedReplicaCheck.bytesPerTombstone)
        )
    }

    /// Checks that the store has exactly the live records, and returns the steps of their scan.
    private func checkRecords(of workload: AgingWorkload, in store: Store) throws(CheckFailure)
        -> Int
    {
        let (load, blocks) = (workload.load, PinnedBlocks())
        let range = StoreRange(from: .user(load.keys.lower), to: load.keys.upper.map { .user($0) })
        while true {
            let before = store.status.counters.scanSteps
            switch store.scan(range, at: .newest, blocks: blocks) {
            case .needs(let read):
                do throws(StoreError) {
                    blocks.add(try read.run())
                } catch {
                    throw CheckFailure(.noFalseDamage, "\(error)")
                }
            case .ready(let page):
                let found = page.items.map {
                    load.record(key: $0.key.bytes, value: $0.stored.bytes)
                }
                if let violation = load.violation(in: found, expected: workload.live) {
                    throw CheckFailure(.recordsExact, violation)
                }
                return store.status.counters.scanSteps - before
            }
        }
    }

    private func require(_ count: Int, _ unit: @autoclosure () -> String, atMost bound: Int)
        throws(CheckFailure)
    {
        guard count > bound else { return }
        throw CheckFailure(.garbageGoes, "\(count) instead of at most \(bound) \(unit())")
    }
}
