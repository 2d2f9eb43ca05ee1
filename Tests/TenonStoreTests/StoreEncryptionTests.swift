import Foundation
import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

extension ToyCipher {
    /// Returns a keyring with the keys `ids`, of which the last is current.
    func keyring(_ ids: [UInt32]) -> any Keyring {
        keyring(
            Dictionary(ids.map { (KeyID($0), Array("\($0)".utf8)) }) { $1 },
            current: KeyID(ids.last ?? 0))
    }
}

/// Rule L8. The cipher of all these tests traps on a repeated nonce.
@Suite struct StoreEncryptionTests {
    private let cipher = ToyCipher()

    /// Returns a store with two tables. The canary is in keys, values, ranges and the flush record.
    /// LZ4 keeps the first occurrence of a text as it is, so compression cannot hide the canary.
    private func rig(_ keyring: (any Keyring)?, seed: UInt64 = 1) throws -> StoreRig {
        let rig = try StoreRig(SimulatedDisk(seed: seed))
        rig.keyring = keyring
        for step in 1...2 as ClosedRange<UInt64> {
            rig.store.deleteRange(
                from: .user("canary-x"), to: .user("canary-y"), at: Timestamp(step))
            rig.store.put(.user("canary"), Bytes("canary \(step)"), at: Timestamp(step))
            try rig.flush(index: step, payload: "canary")
        }
        return rig
    }

    private func files(_ rig: StoreRig) throws -> [[UInt8]] {
        try rig.disk.list(rig.directory).compactMap {
            rig.disk.contents(of: rig.directory + "/" + $0)
        }
    }

    private func filesWithCanary(_ rig: StoreRig) throws -> Int {
        try files(rig).count { Data($0).range(of: Data("canary".utf8)) != nil }
    }

    private func isDamaged(_ rig: StoreRig) -> Bool {
        do throws(StoreError) {
            try rig.reopen()
            try rig.scrub()
            return false
        } catch {
            if case .damaged = error { return true } else { return false }
        }
    }

    @Test func `only a current key changes the files, and encryption never ends`() throws {
        #expect(try files(rig(cipher.keyring([1, 0]))) == files(rig(nil)))
        #expect(try filesWithCanary(rig(nil)) == 3)
        let rig = try rig(cipher.keyring([1]))
        rig.keyring = cipher.keyring([1, 0])
        try rig.reopen()
        try rig.settle()
        #expect(try filesWithCanary(rig) == 0 && rig.get(.user("canary"))?.bytes == "canary 2")
    }

    @Test func `the encrypted format does not change`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        rig.keyring = cipher.keyring([1])
        rig.store.put(.user("a"), "1", at: Timestamp(1))
        try rig.flush(index: 1)
        let digest = try files(rig).reduce(into: Digest()) { $0.combine($1) }
        #expect(digest.description == "a60dfeefec48b8cb")
    }

    @Test func `a missing key is no damage, and changes no file`() throws {
        let rig = try rig(cipher.keyring([1]))
        let before = try files(rig)
        rig.keyring = cipher.keyring([2])
        #expect(throws: StoreError.key(file: "/data/t/MANIFEST", .missing(KeyID(1)))) {
            try rig.reopen()
        }
        #expect(try files(rig) == before)
    }

    @Test(arguments: [0, 1] as [UInt32])
    func `a change of keys survives a crash at each step`(old: UInt32) throws {
        for operation in 0... {
            let rig = try rig(cipher.keyring([old]), seed: UInt64(operation))
            let content = try rig.content()
            rig.keyring = cipher.keyring([old, 2])
            rig.disk.crashAfter(operations: operation)
            try? rig.settle()
            let isOver = !rig.disk.isCrashed
            rig.disk.cutPower()
            try rig.reopen()
            try rig.settle()
            #expect(!rig.store.wantsRekeying)
            rig.disk.cutPower(keeping: .nothing)
            #expect(try filesWithCanary(rig) == 0)
            rig.keyring = cipher.keyring([2])
            try rig.reopen()
            #expect(try rig.content() == content)
            if isOver { return #expect(operation > 10) }
        }
    }

    @Test func `a store without tables rewrites its manifest`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        try rig.flush(index: 1, payload: "canary")
        rig.keyring = cipher.keyring([1])
        try rig.settle()
        #expect(try filesWithCanary(rig) == 0 && rig.store.keyUsage.usedKeys == [KeyID(1)])
    }

    /// The second pattern is the polynomial of CRC-32C, which changes no checksum that covers it.
    @Test(arguments: [[0x01], [0xF1, 0x76, 0xEC, 0x05, 0x01]] as [[UInt8]])
    func `every changed byte is found, also with valid checksums`(pattern: [UInt8]) throws {
        let rig = try rig(cipher.keyring([1]))
        for name in try rig.disk.list(rig.directory) {
            let path = rig.directory + "/" + name
            let content = try #require(rig.disk.contents(of: path))
            for place in 0...content.count - pattern.count {
                var changed = content
                for (step, byte) in pattern.enumerated() { changed[place + step] ^= byte }
                try #require((CRC32C(changed) == CRC32C(content)) == (pattern.count > 1))
                try rig.disk.open(path, .readWrite).write(changed, at: 0)
                if name == Manifest.fileName {
                    #expect(throws: StoreError.self, "at \(place)") { try rig.reopen() }
                } else {
                    #expect(isDamaged(rig), "at \(place)")
                }
            }
            try rig.disk.open(path, .readWrite).write(content, at: 0)
            try rig.reopen()
        }
    }

    @Test func `a snapshot needs the sender's key, and then gets the receiver's key`() throws {
        let (sender, receiver) = (try rig(cipher.keyring([1])), try rig(cipher.keyring([2])))
        try sender.fill(120, from: 3)
        let reader = SnapshotReader(
            fileSystem: sender.disk, directory: "/data/c",
            manifest: try sender.checkpoint(to: "/data/c"))
        #expect(throws: StoreError.key(file: "/data/t/incoming/MANIFEST", .missing(KeyID(1)))) {
            try receiver.receive(reader)
        }
        receiver.keyring = cipher.keyring([1, 2])
        try receiver.receive(reader)
        try receiver.settle()
        #expect(try receiver.content() == sender.content())
        #expect(receiver.store.keyUsage.usedKeys == [KeyID(2)])
    }
}
