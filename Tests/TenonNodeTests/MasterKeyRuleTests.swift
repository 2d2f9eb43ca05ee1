import Foundation
import TenonCore
import TenonNodeSettings
import TenonSimulator
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNode
@testable import TenonReplicaHost

/// A node knows whether it could start again, and never runs without a key (Rules K5, K6).
@Suite struct MasterKeyRuleTests {
    static func loseMasterKey() throws {
        let bank = try EncryptedCluster(nodes: 1)
        let host = bank.cluster.host(1)
        bank.cluster.keyService.masterKeys = [2]
        bank.cluster.run(for: .seconds(31))
        try bank.require(
            host.node?.host.storeKeys.vault?.health.canStart == false, "the loss is unnoticed")
        #expect(host.noticed("restore its master key or run `tenon key rewrap`"))
        try bank.change(.rewrap)
        #expect(host.node?.control.keys.warnings == [])
        try bank.restart(1)
        try bank.requireData()
        #expect(host.node?.host.storeKeys.vault?.health.replaced == ["master 1"])
    }

    @Test func `a node notices the loss of its master key, and a rewrap rescues it`() throws {
        try Self.loseMasterKey()
    }

    static func rewrapWithoutRightToUnwrap() throws {
        let bank = try EncryptedCluster(nodes: 1)
        bank.cluster.keyService.presentKeys = []
        try bank.direct(.key(.rewrap))
        _ = bank.cluster.call(.security(.checkMasterKey), tablet: .directory)
        bank.cluster.run(for: .seconds(2))
        try bank.require(!bank.isSettled, "the rewrap has ended")
        let health = try #require(bank.cluster.host(1).node?.host.storeKeys.vault?.health)
        #expect(health.canStart && health.needsOldKey && !health.canWrap)
        bank.cluster.keyService.presentKeys = [1]
        try bank.settle()
    }

    @Test func `a rewrap ends only if the new key alone opens the node`() throws {
        try Self.rewrapWithoutRightToUnwrap()
    }

    @Test func `a running node writes its deleted keys again`() throws {
        let bank = try EncryptedCluster(nodes: 1)
        try bank.cluster.host(1).disk.remove(SimulatedHost.directory + "/keys")
        bank.cluster.run(for: .seconds(37))
        #expect(bank.cluster.host(1).noticed("keys is missing"))
        #expect(bank.cluster.host(1).node?.control.keys.warnings == [])
        try bank.restart(1)
        try bank.requireData()
    }

    static func runWithoutKey(missesOrder: Bool) throws {
        let bank = try EncryptedCluster(encrypts: false)
        let (host, secret): (_, Bytes) = (bank.cluster.host(3), "Hs5Ye8NcJ1uD")
        host.adjust = { $0.keyProvider = nil }
        if missesOrder { bank.cluster.crash(3) } else { try bank.restart(3) }
        try bank.change(.enable(.aes256GCM))
        for _ in 1...2 {
            if !host.isRunning { _ = bank.cluster.start(3) }
            try bank.require(bank.cluster.put("new", secret) != nil, "the put fails")
            bank.cluster.run(for: .seconds(1))
            let isPlain = bank.files(of: 3).values.contains {
                Data($0).range(of: Data(secret.array)) != nil
            }
            try bank.require(!isPlain && !host.isRunning, "n3 runs without a key")
            #expect(host.endReason?.contains("give --master-key") == true)
        }
        host.adjust = { _ in }
        try bank.restart(3)
        try bank.settle()
        #expect(bank.leaks(on: 3) == [])
    }

    @Test(arguments: [true, false])
    func `a node without a master key ends before it stores a value`(missesOrder: Bool) throws {
        try Self.runWithoutKey(missesOrder: missesOrder)
    }

    @Test func `a node whose key service fails ends if the others are encrypted`() throws {
        let bank = try EncryptedCluster(encrypts: false)
        bank.cluster.crash(3)
        try bank.change(.enable(.aes256GCM))
        bank.cluster.keyService.isAway = true
        try bank.restart(3)
        bank.cluster.run(for: .seconds(3))
        #expect(bank.cluster.host(3).endReason?.contains("gets no key") == true)
    }

    @Test func `the log of a node has nonce masks`() throws {
        let header = Array("TENONBAT".utf8) + [3, 0]
        let isMasked = try EncryptedCluster(nodes: 1).files(of: 1).values.contains { file in
            stride(from: 0, to: file.count, by: 4_096).contains { file[$0...].starts(with: header) }
        }
        #expect(isMasked)
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of master keys are found`() async {
            await #expect(processExitsWith: .success) {
                typealias Tests = MasterKeyRuleTests
                let cases: [(PlantedFault, String, () throws -> Void)] = [
                    (.masterKeyUnchecked, "unnoticed", Tests.loseMasterKey),
                    (.rewrapCheckedByOldKey, "has ended", Tests.rewrapWithoutRightToUnwrap),
                    (.keylessNodeRuns, "n3 runs", { try Tests.runWithoutKey(missesOrder: true) }),
                ]
                for (fault, finding, scenario) in cases {
                    unsafe plantedFault = fault
                    let result = "\(Result(catching: scenario))"
                    precondition(result.contains(finding), "\(fault) gives \(result)")
                }
            }
        }
    #endif
}
