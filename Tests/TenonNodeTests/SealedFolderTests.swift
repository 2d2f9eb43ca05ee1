import TenonCore
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

@testable import TenonDataDirectory
@testable import TenonNode

/// Each byte of the small files in an encrypted data folder counts (Rule L8).
@Suite struct SealedFolderTests {
    private let folder = SimulatedHost.directory
    private let bank: EncryptedCluster
    private var disk: SimulatedDisk { bank.cluster.host(1).disk }

    /// All files are older than the encryption, and the node has not started since.
    init() throws {
        bank = try EncryptedCluster(nodes: 1, encrypts: false)
        for list in NumberFile.all { try list.write([7], in: folder, disk, keyring: nil) }
        try bank.change(.enable(.aes256GCM))
        try bank.change(.rotate(keyspace: nil))
        bank.cluster.crash(1)
    }

    private func keys() throws -> FolderKeys? {
        try FolderKeys.read(from: folder, disk, bank.cluster.keyService)
    }

    /// Flips a bit of each byte, with and without repaired checksums. Returns the accepted places.
    ///
    /// - Parameters:
    ///   - copies: the number of equal parts of the file. All of them get the same change.
    ///   - box: returns the place of a box within a part, if another frame is around the box.
    private func acceptedChanges(
        of name: String, copies: Int = 1, box: ([UInt8]) throws -> Range<Int>? = { _ in nil },
        isAccepted: () throws -> Bool
    ) throws -> [Int] {
        let path = folder + "/" + name
        let file = try #require(disk.contents(of: path))
        let part = Array(file.prefix(file.count / copies))
        let frames = [try box(part), part.indices].compactMap { $0 }
        func accepts(_ bytes: [UInt8]) throws -> Bool {
            let file = try disk.open(path, .readWrite)
            for copy in 0..<copies { try file.write(bytes, at: copy * part.count) }
            return (try? isAccepted()) == true
        }
        let accepted = try part.indices.filter { place in
            var changed = part
            changed[place] ^= 1 << (place % 8)
            var mended = ByteWriter(appendingTo: changed)
            for frame in frames where frame.dropLast(4).contains(place) {
                let checksum = CRC32C(mended.bytes, in: frame.dropLast(4))
                mended.patch(uint32: checksum.rawValue, at: frame.upperBound - 4)
            }
            return try accepts(changed) || accepts(mended.bytes)
        }
        #expect(try accepts(part), "the unchanged \(name) is refused")
        return accepted
    }

    @Test func `every changed byte of the keys is found, also in both halves at once`() throws {
        func box(in half: [UInt8]) throws -> Range<Int>? {
            let start = try #require(half.firstRange(of: Array("TENONBOX".utf8))).lowerBound
            var length = ByteReader(half, in: start - 4..<start)
            return try start..<start + Int(length.uint32())
        }
        let accepted = try acceptedChanges(of: "keys", copies: 2, box: box) {
            try keys()?.needsRepair == false
        }
        #expect(accepted == [])
    }

    @Test func `the second half of the keys replaces a forged first half`() throws {
        let (path, generation) = (folder + "/keys", try keys()?.root.generation)
        var file = ByteWriter(appendingTo: try #require(disk.contents(of: path)))
        let end = file.count / 2 - 4
        file.patch(uint64: .max, at: 7)
        file.patch(uint32: CRC32C(file.bytes, in: 0..<end).rawValue, at: end)
        disk.overwrite(file.bytes, at: 0, of: path)
        #expect(try keys()?.needsRepair == true && keys()?.root.generation == generation)
    }

    @Test func `every changed byte of the other small files is found`() throws {
        let files = [DirectoryFile.file, CheckedFile.rules] + NumberFile.all.map(\.file)
        let others = Set(try disk.list(folder)).subtracting(files.map(\.name) + ["LOCK"])
        #expect(others == ["cell-0", "keys", "node"])
        let keyring = try keys()?.logKeyring
        for file in files {
            let accepted = try acceptedChanges(of: file.name) {
                if case .whole = try file.content(in: folder, disk, keyring) { true } else { false }
            }
            #expect(accepted == [], "\(file.name)")
        }
        for list in NumberFile.all {
            #expect(try list.read(from: folder, disk, keyring: keyring) == [7])
        }
        let accepted = try acceptedChanges(
            of: "node", box: { 6..<$0.count - 4 },
            isAccepted: {
                try DataDirectory.openStopped(
                    folder, fileSystem: disk, masterKey: bank.cluster.keyService) != nil
            })
        #expect(accepted == [])
    }

    @Test func `a start reports changes that cost no data`() throws {
        let (names, log) = (
            ["directory", "abandoned", "list"], DataDirectory.logDirectory(in: folder)
        )
        let segments = try disk.list(log)
        for name in names { disk.flipBit(0, at: 50, of: folder + "/" + name) }
        for name in segments { disk.flipBit(0, at: 4_000, of: log + "/" + name) }
        try bank.restart(1)
        for text in names.map({ "\($0) is damaged" }) + segments.map({ "\($0) in the log" }) {
            #expect(bank.cluster.host(1).noticed(text), "\(text)")
        }
        #expect(bank.cluster.text(of: Bytes(EncryptedCluster.canary + "0")) != nil)
    }

    @Test func `a recovery does not take a missing key for damage`() throws {
        let (whole, service) = (try #require(try keys()), bank.cluster.keyService)
        var ledger = whole.ledger
        ledger.storeKeys.removeAll { $0.keyspace == .default }
        try FolderKeys(ledger, root: whole.root, service).write(in: folder, disk)
        let error = #expect(throws: RecoveryError.self) {
            try SurvivorReport.read(
                folder, fileSystem: disk, log: bank.cluster.options.log, masterKey: service)
        }
        #expect(error?.description.contains("MANIFEST: it is encrypted with key") == true)
    }
}
