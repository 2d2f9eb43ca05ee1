import TenonCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// The record of a backup holds history, and keeps a second agent out (Rule B1).
@Suite struct BackupRecordTests {
    private let cluster: SimulatedCluster
    private var record = BackupRecord(name: "main", agent: "first", run: 1, interval: .seconds(2))

    init() {
        var options = ClusterOptions(seed: 1)
        options.retention = .seconds(1)
        cluster = SimulatedCluster(options)
        #expect(cluster.form())
    }

    private func changes(after: Timestamp, through: Timestamp) -> RequestBody {
        .backup(BackupRequest(.values, of: .everything, after: after, through: through))
    }

    /// Writes for some seconds, and returns the last version.
    private func write() throws -> Timestamp {
        for _ in 0..<4 {
            _ = cluster.put("a", "1")
            cluster.run(for: .seconds(1))
        }
        return try #require(cluster.put("a", "2"))
    }

    @Test mutating func `the history stays through a failover, until the agent reports progress`()
        throws
    {
        record.heldFrom = try write()
        #expect(cluster.direct(.backup(.begin(record))) == nil)
        _ = try write()
        cluster.crash(try #require(cluster.leader()))
        let request = changes(after: record.heldFrom, through: try write())
        #expect(cluster.call(request).isAnswered)
        record.heldFrom = try write()
        #expect(cluster.direct(.backup(.progress(record))) == nil)
        _ = try write()
        #expect(cluster.call(request).lastRefusal?.reason == .historyGone)
    }

    @Test mutating func `a record holds history for an hour at most`() throws {
        record.heldFrom = Timestamp(cluster.wallTime).earlier(by: .seconds(3_590))
        #expect(cluster.direct(.backup(.begin(record))) == nil)
        let request = changes(after: try write(), through: try write())
        #expect(cluster.call(request).isAnswered)
        _ = try (write(), write())
        #expect(cluster.call(request).lastRefusal?.reason == .historyGone)
    }

    @Test func `a second agent waits for three silent intervals, and then stops the first`() {
        let second = BackupRecord(name: "main", agent: "second", run: 2, interval: .seconds(2))
        #expect(cluster.direct(.backup(.begin(record))) == nil)
        cluster.run(for: .seconds(5))
        #expect(cluster.direct(.backup(.begin(second)))?.contains("has the agent first") == true)
        cluster.run(for: .seconds(2))
        #expect(cluster.direct(.backup(.begin(second))) == nil)
        #expect(cluster.direct(.backup(.progress(record)))?.contains("taken over") == true)
    }

    @Test mutating func `the directory keeps the check of each backup`() throws {
        let other = BackupRecord(name: "a", agent: "second", run: 2, interval: .seconds(2))
        #expect(cluster.direct(.backup(.begin(other))) == nil)
        #expect(RequestBody.direct(.backup(.progress(record))).clusterVersion <= .oldestLive)
        record.check = BackupCheck(at: Timestamp(7), damage: "data/1 is missing")
        for order in [BackupOrder.begin(record), .progress(record)] {
            #expect(try BackupOrder(decoding: order.encoded()) == order)
            #expect(RequestBody.direct(.backup(order)).clusterVersion == .safeDefaults)
            #expect(cluster.direct(.backup(order)) == nil)
        }
        cluster.run(for: .seconds(1))
        var writer = ByteWriter()
        try #require(cluster.directory).encode(to: &writer)
        var reader = ByteReader(Bytes(writer.take()))
        #expect(try Directory(from: &reader).backups.map(\.check) == [nil, record.check])
    }

    @Test mutating func `a dropped keyspace stays until the backup has its last changes`() throws {
        #expect(cluster.direct(.backup(.begin(record))) == nil)
        #expect(cluster.direct(.createKeyspace(name: "old", KeyspaceSettings())) == nil)
        cluster.run(for: .seconds(2))
        #expect(cluster.direct(.dropKeyspace(name: "old")) == nil)
        record.heldFrom = try write()
        #expect(cluster.leader(of: TabletID(3)) != nil)
        #expect(cluster.direct(.backup(.progress(record))) == nil)
        cluster.run(for: .seconds(3))
        #expect(try #require(cluster.directory).keyspace(named: "old") == nil)
    }

    @Test func `only the verb export allows pages, and only for all keyspaces a record`() throws {
        let request = changes(after: try write(), through: try #require(cluster.put("a", "3")))
        #expect(cluster.direct(.backup(.begin(record))) == nil)
        let scanner = try cluster.principal("scanner", may: .read, .scan, .write)
        let exporter = try cluster.principal("exporter", may: .export)
        #expect(cluster.call(request, as: scanner).isDenied)
        #expect(!cluster.call(request, as: exporter).isDenied)
        for order in [BackupOrder.begin(record), .progress(record), .end("main")] {
            #expect(
                cluster.call(.direct(.backup(order)), as: exporter, tablet: .directory).isDenied)
        }
        #expect(cluster.call(exporter.write(.raiseSessionFloor(to: .zero)), as: exporter).isDenied)
    }
}
