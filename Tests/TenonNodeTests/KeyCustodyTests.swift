import TenonCore
import TenonLog
import TenonSimulator
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNode

/// The cluster's record of the recovery key, of exports and of dropped keyspaces (Rules B3, B4).
@Suite struct KeyCustodyTests {
    private static func setting(_ fingerprint: String) -> DirectoryOrder {
        .key(
            .custody(
                .setRecipient(.init(fingerprint: fingerprint, publicKey: "p", label: Secret("l")))))
    }

    private func warns(_ bank: EncryptedCluster) -> Bool {
        bank.cluster.run(for: .milliseconds(300))
        return bank.cluster.host(1).node?.control.keys.warnings.contains {
            $0.kind == .backupKey
        } == true
    }

    @Test("only the keys of a confirmed export count")
    func export() throws {
        let bank = try EncryptedCluster(nodes: 1)
        #expect(try bank.keys(.beginExport) == nil)
        try bank.direct(.key(.export))
        #expect(try bank.keys(.confirmExport) == [])
        let written = try #require(try bank.keys(.beginExport))
        try bank.require(warns(bank), "the warning ends without a file")
        try bank.change(.rotate(keyspace: "default"))
        #expect(try bank.keys(.confirmExport)?.map(\.id) == written.map(\.id))
        #expect(warns(bank))
        for request in [KeyRequest.beginExport, .confirmExport] { _ = try bank.keys(request) }
        #expect(!warns(bank))
    }

    @Test func `the warning ends only while agents wrap the keys for the present recovery key`()
        throws
    {
        let bank = try EncryptedCluster(nodes: 1)
        try bank.direct(Self.setting("a"))
        var place = BackupPlace(host: "h", location: "/b")
        place.recoveryKey = "a"
        for order in [
            DirectoryOrder.key(.rotate(keyspace: nil)),
            .createKeyspace(name: "new", KeyspaceSettings()),
        ] {
            try bank.direct(order)
            let keys = try #require(try bank.keys(.forBackup))
            #expect(warns(bank))
            place.generation = keys.map(\.generation).max() ?? 0
            place.lastKeyspace = keys.map(\.keyspace).max() ?? .directory
            try bank.direct(.key(.custody(.notePlace(place))))
            #expect(!warns(bank))
        }
        try bank.direct(
            .backup(.begin(BackupRecord(name: "old", agent: "h:/c", run: 1, interval: .zero))))
        #expect(warns(bank))
        try bank.direct(.backup(.end("old")))
        #expect(!warns(bank))
        try bank.direct(Self.setting("b"))
        #expect(warns(bank))
    }

    @Test("each new recovery key needs the approval of an export, and only agents get its label")
    func approve() throws {
        let bank = try EncryptedCluster(nodes: 1)
        func send(_ body: RequestBody, as name: String = "admin") -> CallResult {
            bank.cluster.run(for: .milliseconds(300))
            return bank.cluster.call(
                body, as: bank.cluster.client(.client(name)), tablet: .directory)
        }
        func label(for name: String) -> Secret? {
            guard case .answer(.directory(let copy)) = send(.describe, as: name) else { return nil }
            return copy.custody.recipient?.label
        }
        try bank.direct(.access(.grant(Grant(principal: "bob", role: "operator", until: .never))))
        #expect(send(.direct(Self.setting("a")), as: "bob").isDenied)
        try bank.direct(Self.setting("a"))
        #expect(label(for: "admin") == Secret("l") && label(for: "bob") == .empty)
        #expect(send(.direct(.access(.safeguard(.setPersons(["admin", "bob"]))))).isAnswered)
        #expect(label(for: "admin") == .empty)
        try bank.require(send(.direct(Self.setting("b"))).isDenied, "one person suffices")
        let approval = SafeguardOrder.approve(GuardedAction(.exportKey), .seconds(60))
        #expect(send(.direct(.access(.safeguard(approval))), as: "bob").isAnswered)
        for _ in 1...2 { #expect(send(.direct(Self.setting("b"))).isAnswered) }
        #expect(send(.direct(Self.setting("c"))).isDenied)
    }

    @Test func `the recovery key and the name of a dropped keyspace outlast a recovery`() throws {
        let bank = try EncryptedCluster()
        try bank.direct(Self.setting("a"))
        try bank.direct(.createKeyspace(name: "cards", KeyspaceSettings()))
        try bank.direct(.dropKeyspace(name: "cards"))
        #expect(
            bank.cluster.directoryComes {
                $0.keyspace(KeyspaceID(2)) == nil && !$0.custody.dropped.isEmpty
            })
        try bank.settle()
        try bank.cluster.recover(from: 2)
        try bank.restart(2)
        #expect(bank.cluster.directoryComes { $0.custody.recipient?.fingerprint == "a" })
        #expect(bank.cluster.direct(.key(.destroy(keyspace: "other", KeyspaceID(2)))) != nil)
        try bank.change(.destroy(keyspace: "cards", KeyspaceID(2)))
        #expect(bank.cluster.host(2).node?.receipt(ofDestroyed: KeyspaceID(2)) != nil)
    }

    @Test func `a full list forgets its oldest places, and says so`() throws {
        var options = ClusterOptions(seed: 1)
        // The simulator's usual log is too small for a full list.
        (options.nodeCount, options.log) = (1, LogConfiguration(segmentBytes: 9 << 20))
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        let long = String(repeating: "x", count: 1_000)
        for number in 1...23 {
            var place = BackupPlace(host: long, location: "\(number)\(long)")
            place.recoveryKey = long
            try #require(cluster.direct(.key(.custody(.notePlace(place)))) == nil)
        }
        #expect(
            cluster.directoryComes {
                $0.custody.hasForgotten && $0.custody.places.first?.location == "3" + long
            })
    }

    @Test func `the record and its orders keep their bytes`() throws {
        var directory = Directory(nodes: [], keyspaces: [], tablets: [])
        let recipient = RecoveryRecipient(fingerprint: "f", publicKey: "p", label: Secret("l"))
        var place = BackupPlace(host: "h", location: "b")
        (place.recoveryKey, place.generation, place.lastKeyspace, place.clearedThrough) = (
            "f", 1, KeyspaceID(2), 3
        )
        let source = KeyspaceSource(KeyspaceID(4), name: "s", of: .none, in: "b")
        (directory.custody.recipient, directory.custody.places) = (recipient, [place])
        directory.custody.origins = [KeyspaceOrigin(KeyspaceID(5), name: "c", source: source)]
        directory.custody.dropped = [.init(KeyspaceID(6), name: "d", generation: 7)]
        let golden = """
            01 0100000066 0100000070 010000006c 0000000000000000
            01000000 0100000068 0100000062 0100000066 0100000000000000 02000000 0300000000000000
            01000000 05000000 0100000063 00000000000000000000000000000000 04000000 0100000073
            0100000062 01000000 06000000 0100000064 0700000000000000 00
            """
        let bytes = directory.custody.encoded()
        #expect(
            bytes.array.map { hexadecimal(UInt64($0), digits: 2) }.joined()
                == golden.filter(\.isHexDigit))
        #expect(try Directory(decoding: directory.encoded()) == directory)
        for end in 0..<bytes.count { #expect((try? KeyCustody(decoding: bytes[0..<end])) == nil) }
        let orders: [CustodyOrder] = [
            .setRecipient(recipient), .notePlace(place), .noteOrigin(keyspace: "c", source),
        ]
        for (kind, order) in zip(UInt8(1)..., orders.map(KeyOrder.custody)) {
            #expect(try KeyOrder(decoding: order.encoded()) == order)
            #expect(order.encoded().array.starts(with: [10, kind]))
        }
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of custody are found`() async {
            await #expect(processExitsWith: .success) {
                let cases: [(PlantedFault, String, () throws -> Void)] = [
                    (.exportCountsAtOnce, "without a file", { try KeyCustodyTests().export() }),
                    (.recoveryKeyUnguarded, "one person", { try KeyCustodyTests().approve() }),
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
