import Foundation
import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonLog

/// Rule L8. The cipher of all these tests traps on a repeated nonce.
@Suite(.needs(.optimisedEngine)) struct LogEncryptionTests {
    private let cipher = ToyCipher()
    private let canary = Array("canary-4711".utf8)

    /// Returns a keyring with the keys `ids`, of which the last is current.
    private func keyring(_ ids: [UInt32]) -> any Keyring {
        cipher.keyring(
            Dictionary(ids.map { (KeyID($0), Array("\($0)".utf8)) }) { $1 },
            current: KeyID(ids.last ?? 0))
    }

    private func open(
        _ disk: SimulatedDisk, _ ids: [UInt32],
        _ configuration: LogConfiguration = smallConfiguration()
    ) throws(LogError) -> (log: Log, recovery: LogRecovery) {
        try Log.open(
            fileSystem: disk, directory: directory, configuration: configuration,
            keyring: keyring(ids))
    }

    private func files(_ disk: SimulatedDisk) throws -> [[UInt8]] {
        try disk.list(directory).compactMap { disk.contents(of: directory + "/" + $0) }
    }

    private func hasCanary(_ disk: SimulatedDisk) throws -> Bool {
        try files(disk).contains { Data($0).range(of: Data(canary)) != nil }
    }

    private func finishRekeying(_ log: Log) throws(LogError) {
        for _ in 0..<1_000 where log.wantsRekeying { _ = try log.rekeyStep() }
    }

    /// Writes the canary into used and into free segments.
    private func fill(_ log: Log) throws -> ReferenceLog {
        var reference = ReferenceLog()
        for index in 1...30 as ClosedRange<UInt64> {
            let records = [entries(1, index...index), .metadata(key: 1, value: Bytes(canary))]
            try log.append(records)
            reference.apply(records)
        }
        return reference
    }

    @Test func `a log without a current key has the bytes of a log without keys`() throws {
        let (with, without) = (try makeDisk(), try makeDisk())
        _ = try (fill(open(with, [1, 0]).log), fill(openLog(without).log))
        #expect(try files(with) == files(without) && hasCanary(with))
    }

    @Test func `the encrypted format does not change`() throws {
        let disk = try makeDisk()
        try open(disk, [1]).log.append([hardState(1, term: 5), entries(1, 1...2)])
        let digest = try files(disk).reduce(into: Digest()) { $0.combine($1) }
        #expect(digest.description == "ced2027ee6070ab7")
    }

    @Test func `batches with and without nonce masks share a log, in a fixed format`() throws {
        let disk = try makeDisk()
        let log = try open(disk, [1]).log
        try log.append([.metadata(key: 1, value: "unmasked")])
        log.use(keyring([1]).maskingNonces)
        let reference = try fill(log)
        let digest = try files(disk).reduce(into: Digest()) { $0.combine($1) }
        #expect(digest.description == "03485af72cb9468f")
        for _ in 1...2 { #expect(try open(disk, [1]).recovery.isWhole(as: reference)) }
    }

    /// Lets two copies of a writer continue with different records. Returns their headers.
    private func resumeTwice() throws -> [BatchHeader] {
        let log = try open(makeDisk(), [1]).log
        log.use(keyring([1]).maskingNonces)
        return ["first", "other"].compactMap { (value: Bytes) in
            var copy = log.writer
            let planned = copy.plan([.given(.metadata(key: 1, value: value))])
            return BatchHeader(decoding: planned.bytes, at: 0)
        }
    }

    @Test func `two copies of a machine's memory repeat no nonce`() async throws {
        let headers = try resumeTwice()
        #expect(Set(headers.map(\.number)).count == 1 && Set(headers.map(\.nonceMask)).count == 2)
        #if PLANTED_FAULTS
            let result = await #expect(processExitsWith: .failure) {
                unsafe plantedFault = .noncesUnmasked
                _ = try LogEncryptionTests().resumeTwice()
            }
            if case .exitCode = result?.exitStatus { Issue.record("the process did not trap") }
        #endif
    }

    @Test func `a missing or wrong key changes no file, and encryption never ends`() throws {
        let disk = try makeDisk()
        _ = try fill(open(disk, [1]).log)
        let before = try files(disk)
        #expect(throws: LogError.key(.missing(KeyID(1)))) { try openLog(disk) }
        #expect(throws: LogError.key(.missing(KeyID(1)))) { try open(disk, [2]) }
        #expect(throws: LogError.key(.tampered)) {
            try Log.open(
                fileSystem: disk, directory: directory, configuration: smallConfiguration(),
                keyring: cipher.keyring([KeyID(1): [9]], current: KeyID(1)))
        }
        #expect(try files(disk) == before)
        _ = try fill(open(disk, [1, 0]).log)
        #expect(try !hasCanary(disk))
    }

    /// Cuts the power at each operation of a change from the key `old` to key 2.
    fileprivate func survivesCrashes(from old: UInt32) throws -> Bool {
        let start = try makeDisk()
        let reference = try fill(open(start, [old]).log)
        for operation in 0..<1_000 {
            let disk = start.copy(seed: UInt64(operation))
            let log = try open(disk, [old]).log
            log.use(keyring([old, 2]))
            disk.crashAfter(operations: operation)
            try? finishRekeying(log)
            let isOver = !disk.isCrashed
            disk.cutPower()
            let (reopened, recovery) = try open(disk, [old, 2])
            try finishRekeying(reopened)
            disk.cutPower(keeping: .nothing)
            let last = try open(disk, [2])
            guard [recovery, last.recovery].allSatisfy({ $0.isWhole(as: reference) }),
                last.log.status.keyUsage.usedKeys == [KeyID(2)], try !hasCanary(disk)
            else { return false }
            if isOver { return operation > 20 }
        }
        return false
    }

    @Test(arguments: [0, 1] as [UInt32])
    func `a change of keys survives a crash at each step`(old: UInt32) throws {
        #expect(try survivesCrashes(from: old))
    }

    @Test(arguments: `A log under random records`.configurations, 0..<3 as Range<UInt64>)
    func `keys change between random records and crashes`(
        _ configuration: LogConfiguration, _ seed: UInt64
    ) throws {
        let disk = try makeDisk(seed: seed)
        var (source, reference) = (RecordSource(seed: seed), ReferenceLog())
        var ids: [UInt32] = [0]
        var log = try open(disk, ids, configuration).log
        for step in 1...300 as ClosedRange<UInt32> {
            var records = source.nextAppend(reference)
            if (try? log.append(records)) == nil {
                records = reference.trims
                try log.append(records)
            }
            reference.apply(records)
            if step % 60 == 20 {
                // Keys that the log does not report are destroyed.
                ids = log.status.keyUsage.usedKeys.map(\.rawValue) + [step]
                log.use(keyring(ids))
            }
            for _ in 0..<source.generator.below(3) { _ = try? log.rekeyStep() }
            guard source.generator.below(25) == 0 else { continue }
            disk.cutPower()
            let (reopened, recovery) = try open(disk, ids, configuration)
            try #require(recovery.isWhole(as: reference) && recovery.report.tornSegments == [])
            log = reopened
        }
        try finishRekeying(log)
        #expect(log.status.keyUsage.usedKeys.map(\.rawValue) == ids.suffix(1))
    }

    @Test func `an encrypted log survives the loss of a segment header`() throws {
        let disk = try makeDisk()
        let log = try open(disk, [1]).log
        let reference = try fill(log)
        disk.flipBit(0, at: 70, of: directory + "/" + log.used[0].file.name)
        #expect(try open(disk, [1]).recovery.isWhole(as: reference))
    }

    #if PLANTED_FAULTS
        @Test func `the cipher traps on a salt that recovery keeps`() async {
            let result = await #expect(processExitsWith: .failure) {
                unsafe plantedFault = .saltKeptAfterRecovery
                _ = try LogEncryptionTests().survivesCrashes(from: 1)
            }
            if case .exitCode = result?.exitStatus { Issue.record("the process did not trap") }
        }

        @Test func `the checks find the other planted faults`() async {
            await #expect(processExitsWith: .success) {
                for fault in [PlantedFault.namedSegmentWiped, .onlyHeaderWiped] {
                    unsafe plantedFault = fault
                    let survives = try LogEncryptionTests().survivesCrashes(from: 0)
                    precondition(!survives, "\(fault) is not found")
                }
            }
        }
    #endif
}

extension LogRecovery {
    fileprivate func isWhole(as reference: ReferenceLog) -> Bool {
        ReferenceLog(self) == reference && tablets.allSatisfy { $0.verdict == .whole }
            && report.damagedBatches + report.tamperedBatches == 0 && !report.isNodeSuspect
            && report.changedSegments.isEmpty
    }
}

extension ReferenceLog {
    /// The records that drop all entries.
    fileprivate var trims: [LogRecord] {
        tablets.sorted { $0.key < $1.key }.map {
            .trim(tablet: $0, replica: $1.replica, through: $1.lastIndex, term: Term(9))
        }
    }
}
