import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

/// Bytes that another node sent or an earlier process wrote: readable, and wrong.
@Suite("Foreign bytes")
struct ForeignBytesTests {
    private func manifest(tables: Int) -> SnapshotManifest {
        var files = (1...tables).map {
            SnapshotFile(
                name: TableNumber(UInt64($0)).fileName, bytes: 1 << 43, checksum: CRC32C([]))
        }
        files.append(SnapshotFile(name: Manifest.fileName, bytes: 1, checksum: CRC32C([])))
        let payload = Bytes([UInt8](repeating: 1, count: FlushRecord.payloadBytesMax))
        return SnapshotManifest(
            files: files, flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: payload))
    }

    @Test("The largest manifest of a snapshot is one frame, and a larger one is refused")
    func largestManifest() throws {
        for (tables, isTaken) in [
            (SnapshotManifest.filesMax - 1, true), (SnapshotManifest.filesMax, false),
        ] {
            let manifest = manifest(tables: tables)
            var writer = ByteWriter()
            manifest.encode(to: &writer)
            let bytes = writer.take()
            guard isTaken else {
                #expect(throws: DecodingError.self) {
                    var reader = ByteReader(bytes)
                    _ = try SnapshotManifest(from: &reader)
                }
                continue
            }
            // The message around it has some 20 bytes.
            #expect(bytes.count < Limits.frameBytesMax - 100)
            var reader = ByteReader(bytes)
            let read = try SnapshotManifest(from: &reader)
            #expect(read.files.count == tables + 1 && read.bytes == tables << 43 + 1)
        }
    }

    @Test("A snapshot without files takes no chunk")
    func chunkOfNothing() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        let flush = FlushRecord(index: LogIndex(1), term: Term(1), payload: "")
        let receiver = try SnapshotReceiver(
            SnapshotManifest(files: [], flush: flush), fileSystem: rig.disk,
            storeDirectory: rig.directory)
        #expect(throws: StoreError.self) {
            try receiver.receive(SnapshotChunk(file: 0, offset: 0, bytes: "x"))
        }
    }

    @Test("A manifest with extreme numbers is refused, or one that a store goes on from")
    func extremeManifests() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        try rig.fill(200)
        let path = "\(rig.directory)/\(Manifest.fileName)"
        let whole = try #require(rig.disk.contents(of: path))
        var opened = 0
        for offset in 16..<whole.count - 8 {
            var bytes = whole
            for place in offset..<offset + 8 { bytes[place] = 0xFF }
            let checksum = CRC32C(
                bytes, in: 32..<bytes.count, continuing: CRC32C(bytes, in: 0..<28))
            for step in 0..<4 {
                bytes[28 + step] = UInt8(truncatingIfNeeded: checksum.rawValue >> (8 * step))
            }
            guard (try? Manifest(bytes)) != nil else { continue }
            let disk = rig.disk.copy(seed: 1)
            disk.overwrite(bytes, at: 0, of: path)
            guard let other = try? StoreRig(disk, directory: rig.directory) else { continue }
            opened += 1
            try? other.flush(index: (other.store.flushed?.index.rawValue ?? 0) + 1)
        }
        #expect(opened > 0)
    }

    @Test("Entries out of order are damage of the tables that are merged")
    func outOfOrder() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        let folder = StoreFolder(fileSystem: rig.disk, path: rig.directory)
        var writer = try TableWriter(
            TableNumber(9), in: folder, configuration: StoreConfiguration(), logic: .newest)
        try writer.add([1, 5], Timestamp(1), isTombstone: false, "a")
        let failure = try #require(
            #expect(throws: StoreError.self) {
                try writer.add([1, 4], Timestamp(1), isTombstone: false, "b")
            })
        guard case .damaged = failure else {
            Issue.record("\(failure) is no damage")
            return
        }
    }

    @Test func `the properties of a table need a range of at least one key`() throws {
        var properties = TableProperties()
        (properties.lower, properties.upper) = ([1, 5], [1, 5, 0])
        #expect(try TableProperties(properties.content) == properties)
        for upper: [UInt8] in [[1, 5], [1, 4]] {
            properties.upper = upper
            #expect(throws: DecodingError.malformed("an empty key range")) {
                try TableProperties(properties.content)
            }
        }
    }
}
