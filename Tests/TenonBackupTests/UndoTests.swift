import TenonClient
import TenonCore
import TenonTestTraits
import Testing

@testable import TenonBackup

/// An undo reverts whole commits, and changes no later write (Rule B7).
@Suite(.needs(.optimisedEngine)) struct UndoTests {
    @Test(arguments: [false, true])
    func `a deleted range returns with its TTLs, from a backup or from the cluster`(
        usesBackup: Bool
    )
        async throws
    {
        var stage = try await UndoStage(["u/1": "1", "v": "2"])
        let lease = try await stage.write(.putExpiring(key: "u/2", value: "2", lifetime: .days(1)))
        let mistake = try await stage.write(.deleteRange(from: "u/", to: "u0"))
        try await stage.backUp()
        if usesBackup { try await stage.cluster.forgetHistory() }
        try await stage.backUp()
        stage.usesBackup = usesBackup
        let dry = try await stage.undo(mistake, isDry: true)
        #expect(await stage.values() == ["v": "2"])
        #expect(await stage.cluster.notices.isEmpty)
        #expect(try await stage.undo(mistake) == dry && dry.changes == ["u/1", "u/2"])
        #expect(await stage.values() == ["u/1": "1", "u/2": "2", "v": "2"])
        let due = try #require(await stage.records()["u/2"]?.due).wallTime
        let end = lease.wallTime.later(by: .days(1))
        #expect((end...end.later(by: .seconds(1))).contains(due))
        #expect(await stage.cluster.notices.count == 1)
        #expect(try await stage.undo(mistake).results == [.undoneEarlier])
    }

    private static func tornValues() async throws -> [Bytes: Bytes] {
        let stage = try await UndoStage(["a": "10", "b": "10"])
        let transfer = try await stage.write(.put("a", "9"), .put("b", "11"))
        try await stage.write(.put("b", "20"))
        try await stage.undo(transfer)
        return await stage.values()
    }

    @Test func `a conflict keeps the whole commit`() async throws {
        #expect(try await Self.tornValues() == ["a": "9", "b": "20"])
    }

    @Test func `with consent, the keys without a conflict are undone`() async throws {
        let stage = try await UndoStage(["a": "1", "b": "1", "c": "1", "d": "1"])
        let mistake = try await stage.write(.deleteRange(from: "a", to: nil))
        try await stage.write(.put("a", "new"))
        try await stage.write(.put("b", "new"))
        try await stage.write(.delete("b"))
        try await stage.write(.deleteRange(from: "c", to: "d"))
        let refused = try await stage.undo(mistake)
        #expect(refused.obstacles == [.conflict] && refused.conflicts == ["a", "b", "c"])
        #expect(try await stage.undo(mistake) { $0.partly = [mistake] }.results == [.undoneInPart])
        #expect(await stage.values() == ["a": "new", "d": "1"])
        let again = try await stage.undo(mistake) { $0.partly = [mistake] }
        #expect(again.conflicts == refused.conflicts && again.changes == [])
    }

    @Test func `a commit that stays keeps the older commits of its keys`() async throws {
        let stage = try await UndoStage(["a": "0", "b": "0", "c": "0"])
        let first = try await stage.write(.put("a", "1"))
        try await stage.write(.put("c", "1"))
        try await stage.write(.put("c", "2"))
        let last = try await stage.write(.put("a", "2"), .put("b", "2"))
        try await stage.write(.put("b", "later"))
        let account = try await stage.undo(first, through: last)
        #expect(account.results == [.stays, .undone, .undone, .stays])
        #expect(await stage.values() == ["a": "2", "b": "later", "c": "0"])
    }

    @Test func `a later write of the old value is not taken for half an undo`() async throws {
        let stage = try await UndoStage(["a": "10", "b": "10", "c": "10"])
        let transfer = try await stage.write(.put("a", "9"), .put("b", "11"))
        try await stage.write(.put("a", "10"), .put("c", "9"))
        #expect(try await stage.undo(transfer).obstacles == [.conflict])
        #expect(await stage.values() == ["a": "10", "b": "11", "c": "9"])
    }

    @Test func `a later write of an old value keeps the older commits of its key`() async throws {
        let stage = try await UndoStage(["stock": "5"])
        let first = try await stage.write(.put("stock", "4"))
        let last = try await stage.write(.put("stock", "3"))
        try await stage.write(.put("stock", "4"))
        #expect(try await stage.undo(first, through: last).results == [.stays, .undoneEarlier])
        #expect(await stage.values() == ["stock": "4"])
    }

    @Test func `a later write of an old value is a conflict in a large commit, too`() async throws {
        let keys = (1_000..<3_100).map { Bytes("k\($0)") }
        let stage = try await UndoStage()
        let mistake = try await stage.write(keys.map { .put($0, "1") })
        try await stage.write(.delete(keys[7]))
        for resumes in [nil, mistake] {
            #expect(try await stage.undo(mistake) { $0.resumes = resumes }.conflicts == [keys[7]])
        }
        #expect(await stage.values().count == keys.count - 1)
    }

    @Test func `a kept deletion of a range keeps the keys empty that were empty before`()
        async throws
    {
        let stage = try await UndoStage(["a": "1", "b": "1"])
        let first = try await stage.write(.delete("a"))
        let last = try await stage.write(.deleteRange(from: "a", to: "c"))
        try await stage.write(.put("b", "2"))
        #expect(try await stage.undo(first, through: last).results == [.stays, .stays])
    }

    @Test func `the end of a wrong TTL is no conflict, but an earlier deletion is`() async throws {
        let stage = try await UndoStage(["a": "1", "b": "1"])
        func expiring(_ key: Bytes) -> Operation {
            .putExpiring(key: key, value: "wrong", lifetime: .seconds(5))
        }
        let first = try await stage.write(expiring("a"), expiring("new"))
        let last = try await stage.write(expiring("b"))
        try await stage.write(.delete("b"))
        await stage.cluster.wait(.seconds(5))
        try await stage.cluster.expire()
        #expect(try await stage.undo(first, through: last).results == [.undone, .stays])
        #expect(await stage.records() == ["a": .init(key: "a", value: "1")])
        #expect(try await stage.undo(first).results == [.undoneEarlier])
    }

    @Test func `a commit that wrote beyond the chosen keys stays without consent`() async throws {
        let stage = try await UndoStage(["in": "0", "out": "0"])
        let mistake = try await stage.write(.put("in", "1"), .put("out", "1"))
        let keys = KeyInterval(lower: "i", upper: "j")
        #expect(try await stage.undo(mistake) { $0.keys = keys }.obstacles == [.outsideKey])
        try await stage.undo(mistake) { ($0.keys, $0.partly) = (keys, [mistake]) }
        #expect(await stage.values() == ["in": "0", "out": "1"])
    }

    private static func valuesAfterRaces() async throws -> [Bytes: Bytes] {
        let stage = try await UndoStage(["a": "1", "b": "1", "c": "1", "d": "1"])
        let first = try await stage.write(.delete("a"), .delete("b"))
        try await stage.write(.delete("c"))
        let last = try await stage.write(.delete("d"))
        await stage.cluster.race(with: [[.put("b", "new")], [.delete("b")], [.put("c", "new")]])
        try await stage.undo(first, through: last)
        return await stage.values()
    }

    @Test func `writes during the undo stay, also a put that is deleted again`() async throws {
        #expect(try await Self.valuesAfterRaces() == ["c": "new", "d": "1"])
    }

    @Test(arguments: [1 << 20, 20_000])
    func `a repetition finishes a large undo that was interrupted`(bytesMax: Int) async throws {
        let values = (0..<2_100).map { (Bytes("k\($0)"), Bytes("\($0)")) }
        var stage = try await UndoStage(Dictionary(uniqueKeysWithValues: values.prefix(2_000)))
        try await stage.write(values.dropFirst(2_000).map(Operation.put))
        stage.bytesMax = bytesMax
        let before = await stage.values()
        let mistake = try await stage.write(.deleteRange(from: "k", to: "l"))
        await stage.cluster.disconnect(afterCommits: 1)
        await #expect(throws: TenonError.self) { try await stage.undo(mistake) }
        #expect((1..<2_000).contains(await stage.values().count))
        await stage.cluster.disconnect(afterCommits: .max)
        #expect(try await stage.undo(mistake, isDry: true).obstacles == [.conflict])
        #expect(try await stage.undo(mistake) { $0.resumes = mistake }.results == [.undone])
        #expect(await stage.values() == before)
    }

    @Test func `an undo reads only the files of its keys`() async throws {
        let value = Bytes(String(repeating: "v", count: 8_000))
        let values = (100..<400).map { (Bytes("k\($0)"), value) }
        let stage = try await UndoStage(Dictionary(uniqueKeysWithValues: values))
        let mistake = try await stage.write(.delete("k390"))
        let files = await stage.target.files.keys.count { $0.hasPrefix("data/") }
        _ = await stage.target.takeDataReads()
        try await stage.undo(mistake)
        #expect(await stage.values()["k390"] == value)
        #expect(await stage.target.takeDataReads() < files / 2)
    }

    @Test func `a receipt is removed only with consent, and no key under a hold`() async throws {
        let stage = try await UndoStage(["a": "10"])
        let receipt = BusinessRequest("{}", under: "pay/1").receipt(result: "1")
        let payment = try await stage.write(.put("a", "9"), .put("pay/1", receipt))
        #expect(try await stage.undo(payment).obstacles == [.receipt])
        let allowed = try await stage.undo(payment, isDry: true) { $0.removesReceipts = true }
        #expect(allowed.results == [.undone])
        await stage.cluster.placeHold()
        #expect(
            try await stage.undo(payment) { $0.removesReceipts = true }.obstacles == [.legalHold])
    }

    @Test func `a missing history, a recovery and the future are refused with a remedy`()
        async throws
    {
        var stage = try await UndoStage(["a": "1"])
        let mistake = try await stage.write(.delete("a"))
        func refusal(of version: Timestamp, through last: Timestamp? = nil) async -> String {
            await #expect(throws: BackupError.self) {
                try await stage.undo(version, through: last)
            }?
            .description ?? ""
        }
        #expect(await refusal(of: Timestamp(1), through: mistake).contains("it begins at"))
        #expect(await refusal(of: mistake, through: Timestamp(.never)).contains("in the future"))
        try await stage.cluster.forgetHistory()
        #expect(await refusal(of: mistake).contains("later writes are unknown"))
        stage.usesBackup = false
        #expect(await refusal(of: mistake).contains("give a backup with --from"))
        stage.usesBackup = true
        try await stage.cluster.recover()
        #expect(await refusal(of: mistake).contains("was recovered"))
    }

    // MARK: Random histories

    /// Makes a transfer, or writes, deletes or clears other keys.
    private func writeAtRandom(on stage: UndoStage, _ random: inout SeededGenerator) async throws
        -> Timestamp
    {
        let key = Bytes("k\(10 + random.below(30))")
        switch random.below(10) {
        case 0:
            return try await stage.write(
                .deleteRange(from: key, to: Bytes("k\(41 + random.below(9))")))
        case 1: return try await stage.write(.delete(key))
        case 2...4: return try await stage.write(.put(key, Bytes("\(random.next())")))
        default:
            let (values, payer) = (await stage.values(), random.below(40))
            let amount = 1 + Int(random.below(3))
            let steps = zip([payer, (payer + 1 + random.below(39)) % 40], [-amount, amount]).map {
                let account = Bytes("account/\($0)")
                return Operation.put(account, Bytes("\(balance(values[account]) + $1)"))
            }
            return try await stage.write(steps)
        }
    }

    private func balance(_ value: Bytes?) -> Int { value?.text.flatMap { Int($0) } ?? 0 }

    @Test(arguments: 1...12)
    func `any undo keeps the sum and the later puts, and its repetition writes nothing`(
        seed: UInt64
    )
        async throws
    {
        var random = SeededGenerator(seed: seed)
        var stage = try await UndoStage(seed: seed)
        await stage.cluster.split(at: ["account/3", "k2"])
        (stage.usesBackup, stage.bytesMax) = (seed % 3 != 0, seed % 2 == 0 ? 1 << 20 : 3_000)
        var versions: [Timestamp] = []
        for _ in 0..<(seed % 4 == 1 ? 60 : 75) {
            versions.append(try await writeAtRandom(on: stage, &random))
            if random.below(12) == 0 { try await stage.backUp() }
            if random.below(30) == 0 { try await stage.cluster.flush() }
        }
        let (first, last) = (versions[20], versions[59])
        let (atEnd, before) = (await stage.values(at: last), await stage.values())
        let dry = try await stage.undo(first, through: last, isDry: true)
        let account = try await stage.undo(first, through: last)
        let after = await stage.values()
        #expect(account.results == dry.results && account.results.contains(.undone))
        for (_, content) in await stage.cluster.history {
            let accounts = content[.default, default: [:]].filter {
                $0.key.starts(with: "account/")
            }
            #expect(accounts.reduce(0) { $0 + balance($1.value.value) } == 0)
        }
        for (key, value) in before where key.starts(with: "k") && atEnd[key] != value {
            #expect(after[key] == value, "the later put of \(key)")
        }
        if last == versions.last { #expect(await stage.values(at: first.previous) == after) }
        #expect(try await stage.undo(first, through: last).changes == [])
    }

    #if PLANTED_FAULTS
        @Test func `the planted faults of an undo are found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .undoTearsCommit
                let torn = try await UndoTests.tornValues()
                precondition(torn == ["a": "10", "b": "20"], "the fault has no effect")
                unsafe plantedFault = .undoMissesDeletedWrite
                let raced = try await UndoTests.valuesAfterRaces()
                precondition(raced["b"] == "1", "the fault has no effect")
            }
        }
    #endif
}
