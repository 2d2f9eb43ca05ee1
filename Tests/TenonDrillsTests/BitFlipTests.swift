import Foundation
import TenonCore
import TenonLocalCluster
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills
@testable import TenonStore

/// The table in which the drill `bit-flip` flips a bit.
@Suite final class BitFlipTests {
    private let data = NSTemporaryDirectory() + "tenon-\(UUID())"
    private var store: String { data + "/cell-0/tablets/2-1" }

    deinit { try? FileManager.default.removeItem(atPath: data) }

    private func write(_ bytes: Data, to name: String, in folder: String) throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try bytes.write(to: URL(filePath: folder + "/" + name))
    }

    @discardableResult
    private func writeTable(
        _ number: UInt64, bytes: Int, in folder: String
    ) throws -> TableDescription {
        let table = TableDescription(
            number: TableNumber(number), bytes: bytes, checksum: CRC32C(rawValue: 0),
            footerChecksum: CRC32C(rawValue: 0))
        try write(Data(count: bytes), to: table.number.fileName, in: folder)
        return table
    }

    private func writeManifest(of tables: [TableDescription]) throws {
        var manifest = Manifest()
        manifest.nextTable = TableNumber(4)
        manifest.levels[0] = tables
        try write(Data(manifest.encoded), to: Manifest.fileName, in: store)
    }

    @Test(arguments: ["", "/" + StoreFolder.incomingName])
    func `the drill skips the table of an interrupted merge or snapshot`(subfolder: String) throws {
        let small = try writeTable(3, bytes: 100_000, in: store)
        let large = try writeTable(2, bytes: 200_000, in: store)
        try writeManifest(of: [small, large])
        try writeTable(4, bytes: 300_000, in: store + subfolder)

        let place = try NodeFiles(data: data).placeInTable()
        #expect(place.path == store + "/" + large.number.fileName)
        #expect(place.offset == 100_000)
    }

    @Test func `the drill fails if no manifest names a table`() throws {
        try writeManifest(of: [])
        try writeTable(4, bytes: 300_000, in: store)
        let files = NodeFiles(data: data)
        #expect(throws: ClusterError.self) { try files.placeInTable() }
    }

    @Test(
        "a damaged table counts as replaced only if the table is gone and a snapshot is installed",
        arguments: [false, true], [false, true])
    func replacedTable(isGone: Bool, isInstalled: Bool) throws {
        try write(Data(count: 100), to: "1.table", in: store)
        let flip = try BitFlip(path: store + "/1.table", offset: 50)
        let log = NodeLog(paths: [data + "/log"])
        let line = isInstalled ? "the snapshot is installed" : "receiving a snapshot"
        try write(Data("info tablet 2: \(line)\n".utf8), to: "log", in: data)
        if isGone { try FileManager.default.removeItem(atPath: flip.path) }
        #expect(flip.isReplacedBySnapshot(accordingTo: log) == (isGone && isInstalled))
    }
}
