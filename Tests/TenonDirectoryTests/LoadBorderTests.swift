import TenonCore
import TenonPlacement
import TenonWire
import Testing

@testable import TenonDirectory

/// The keyspace `default` on nine nodes, whose tablets have equal loads and one leader each.
private struct LoadStage {
    var busyPercent: Int? = 90
    var mebibytes = 1
    /// Returns the share of a tablet's work that it has in common with another, by their places.
    var sharedPercent: (Int, Int) -> Int = { _, _ in 0 }
    private(set) var controller = DirectoryController()
    private var now = Instant.zero

    init(
        tablets count: Int, cause: BorderCause? = .load, mode: LoadSplitMode? = nil,
        splitAboveMebibytes: UInt64 = 32 << 10, logic: ClusterVersion = .newest,
        isSigned: Bool = false
    ) throws {
        let nodes = (1...9).map { (number: UInt32) in
            Directory.Node(id: NodeID(number), name: "n\(number)", address: "", locality: "")
        }
        var records = DirectoryRecords(nodes, founders: 3, logic: logic)
        var change = try DirectoryChange(records.state)
        let content = InitialDirectory.content(Array(nodes.prefix(3)), count: count)
        var keyspace = content.keyspaces[0]
        (keyspace.splitAboveBytes, keyspace.options.loadSplits) = (splitAboveMebibytes << 20, mode)
        change.put(keyspace)
        var rules = try records.state.rules
        rules.safeguards[.default].requiresSignatures = isSigned
        change.put(rules, at: WallTime(milliseconds: 1_700_000_000_000))
        change.put(
            DirectoryNumbers(node: NodeID(10), keyspace: KeyspaceID(2), tablet: TabletID(100)))
        for tablet in content.tablets.dropFirst() {
            change.put(tablet)
            if let cause, !tablet.lower.isEmpty { change.loosenBorder(of: tablet.id, cause: cause) }
        }
        records.take(change)
        try controller.read(records.state, through: .zero)
    }

    private var tablets: [TabletDescriptor] {
        Array(controller.state.directory.tablets(of: .default))
    }

    private var facts: BorderReview.Facts {
        let sizes = Dictionary(uniqueKeysWithValues: tablets.map { ($0.id, mebibytes << 20) })
        return BorderReview.Facts(
            state: controller.state, load: controller.moves.load, sizes: sizes)
    }

    /// The right of the first tablet.
    var right: LoadSplitRight { controller.loadSplitRight(of: tablets[0]) }

    /// For each border, the mebibytes up to which its source merges; nil if the border stays.
    var merging: [UInt64?] {
        tablets.dropFirst().map { source in
            guard let plan = try? controller.state.planMerge(of: source) else { return .max }
            return controller.merges.borders.sourceBytesMax(of: plan, facts, now: now)
                .map { $0 >> 20 }
        }
    }

    mutating func run(seconds: Int, step: Int = 5) {
        for _ in 0..<seconds / step {
            now = now + .seconds(step)
            // The cluster is busy only when enough nodes have reported.
            for place in Array(tablets.indices) + tablets.indices { report(place) }
            let facts = facts
            controller.merges.borders.look(at: facts, now: now)
        }
    }

    private mutating func report(_ place: Int) {
        let tablets = tablets
        var load = LoadReport.Tablet(id: tablets[place].id, generation: .first, rate: 2_000)
        load.partners = tablets.indices.filter { $0 != place }
            .map { LoadReport.Partner(tablet: tablets[$0].id, percent: sharedPercent(place, $0)) }
        controller.take(
            LoadReport(tablets: [load], busyPercent: busyPercent), from: NodeID(UInt32(place) + 1),
            threshold: 2_500, patience: .zero, now: now)
    }
}

/// The directory's side of Rule D1: the borders that load may make, and those that go again.
struct LoadBorderTests {
    // MARK: Splits

    @Test func `a keyspace without a stored choice splits from cluster version 7 on`() throws {
        func rights(_ logic: ClusterVersion) throws -> [LoadSplitRight] {
            try [nil, .on, .off].map { try LoadStage(tablets: 1, mode: $0, logic: logic).right }
        }
        #expect(try rights(.pagedTables) == [.denied, .unconditional, .denied])
        #expect(try rights(.safeDefaults) == [.first, .unconditional, .denied])
        #expect(try LoadStage(tablets: 1, splitAboveMebibytes: 0).right == .denied)
    }

    @Test func `the mode auto removes the stored choice`() {
        let off = KeyspaceSettings(loadSplits: .off).options
        #expect(KeyspaceSettings(loadSplits: .auto).options.applied(to: off).isEmpty)
    }

    @Test func `load makes at most two tablets for each node`() throws {
        #expect(try LoadStage(tablets: 17).right == .further)
        #expect(try LoadStage(tablets: 18).right == .denied)
        #expect(try LoadStage(tablets: 18, cause: .size).right == .first)
    }

    private func rightsAroundTheBound(_ mode: LoadSplitMode?) throws -> [LoadSplitRight] {
        try (31...33).map { try LoadStage(tablets: $0, cause: nil, mode: mode).right }
    }

    @Test func `load takes no keyspace beyond the tablets of a transaction`() throws {
        #expect(try rightsAroundTheBound(nil) == [.first, .denied, .denied])
        #expect(try rightsAroundTheBound(.on) == [.unconditional, .denied, .unconditional])
        let controller = try LoadStage(tablets: 31, cause: nil).controller
        let first = try #require(controller.state.tablet(InitialDirectory.firstTablet))
        #expect(controller.loadSplitRight(of: first, planned: 1) == .denied)
    }

    @Test func `a keyspace with signed writes splits only with the mode on`() throws {
        #expect(try LoadStage(tablets: 1, isSigned: true).right == .denied)
        #expect(try LoadStage(tablets: 1, mode: .on, isSigned: true).right == .unconditional)
    }

    // MARK: Merges

    @Test func `busy borders of load go if a transaction cannot span the keyspace`() throws {
        var (fitting, wide) = (try LoadStage(tablets: 32), try LoadStage(tablets: 33))
        fitting.run(seconds: 5)
        wide.run(seconds: 5)
        #expect(fitting.merging[0] == nil && wide.merging[0] == 1_024)
    }

    @Test func `only a border of load goes although its tablet is large`() throws {
        func mebibytes(above bound: UInt64, _ mode: LoadSplitMode?) throws -> [UInt64?] {
            try [BorderCause.size, .load, .unknown].flatMap {
                try LoadStage(tablets: 2, cause: $0, mode: mode, splitAboveMebibytes: bound).merging
            }
        }
        #expect(try mebibytes(above: 160, .on) == [10, 10, 10])
        #expect(try mebibytes(above: 160, .off) == [10, 160, 10])
        #expect(try mebibytes(above: 32 << 10, .off) == [64, 1_024, 64])
        #expect(try mebibytes(above: 0, nil) == [nil, 1_024, 64])
    }

    @Test func `a border goes when its leaders have little work, and a large one an hour later`()
        throws
    {
        var stage = try LoadStage(tablets: 2)
        stage.run(seconds: 10)
        stage.busyPercent = 20
        stage.run(seconds: 55)
        #expect(stage.merging == [nil])
        stage.run(seconds: 3_540, step: 60)
        #expect(stage.merging == [64])
        stage.run(seconds: 120, step: 60)
        #expect(stage.merging == [1_024])
        stage.busyPercent = 40
        stage.run(seconds: 5)
        #expect(stage.merging == [nil])
    }

    @Test func `mere requests keep a border with the mode on, and before cluster version 7`() throws
    {
        var (on, old) = (try LoadStage(tablets: 2, mode: .on), try LoadStage(tablets: 2))
        (on.busyPercent, old.busyPercent) = (5, nil)
        on.run(seconds: 70)
        old.run(seconds: 70)
        #expect(on.merging == [nil] && old.merging == [nil])
    }

    /// Returns nine tablets, after 30 s of transfers among random accounts.
    private func afterTransfers(mebibytes: Int = 1, cause: BorderCause? = .load) throws -> LoadStage
    {
        var stage = try LoadStage(tablets: 9, cause: cause)
        (stage.mebibytes, stage.sharedPercent) = (mebibytes, { _, _ in 12 })
        stage.run(seconds: 30)
        return stage
    }

    @Test func `borders that most transactions cross go, and no split follows`() throws {
        var stage = try afterTransfers()
        #expect(stage.merging.allSatisfy { $0 == nil } && stage.right == .further)
        stage.run(seconds: 5)
        #expect(stage.merging.allSatisfy { $0 == 1_024 })
        stage.sharedPercent = { _, _ in 0 }
        stage.run(seconds: 540, step: 60)
        #expect(stage.right == .denied)
        stage.run(seconds: 60, step: 60)
        #expect(stage.right == .further)
    }

    @Test func `a crossed border waits longer for a large source, and stays for a huge one`() throws
    {
        var (large, huge) = (
            try afterTransfers(mebibytes: 900), try afterTransfers(mebibytes: 1_100)
        )
        large.run(seconds: 240, step: 30)
        #expect(large.merging[0] == nil)
        large.run(seconds: 60, step: 30)
        huge.run(seconds: 600, step: 30)
        #expect(large.merging[0] == 1_024 && huge.merging[0] == nil)
    }

    @Test func `a crossed border stays if it buys space, or if the owner has chosen it`() throws {
        func merging(_ cause: BorderCause?, mebibytes: Int) throws -> [UInt64?] {
            var stage = try LoadStage(tablets: 2, cause: cause, splitAboveMebibytes: 200)
            (stage.mebibytes, stage.sharedPercent) = (mebibytes, { _, _ in 66 })
            stage.run(seconds: 40)
            return stage.merging
        }
        #expect(try merging(.size, mebibytes: 50) == [200])
        #expect(try merging(.size, mebibytes: 51) == [nil])
        #expect(try merging(nil, mebibytes: 1) == [nil])
    }

    @Test func `nine leaders outweigh some crossings, but two bound neighbours merge`() throws {
        var stage = try LoadStage(tablets: 9)
        stage.sharedPercent = { Set([$0, $1]) == [3, 4] ? 60 : 3 }
        stage.run(seconds: 40)
        #expect(stage.merging == [nil, nil, nil, 1_024, nil, nil, nil, nil])
    }

    #if PLANTED_FAULTS
        @Test func `too many tablets and a crossed border that stays are found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .loadSplitsUnbounded
                let rights = try LoadBorderTests().rightsAroundTheBound(nil)
                precondition(rights[1] != .denied, "the 33rd tablet is not found")
                unsafe plantedFault = .crossedBorderStays
                var stage = try LoadBorderTests().afterTransfers()
                stage.run(seconds: 5)
                precondition(stage.merging[0] == nil, "the crossed border is not found")
            }
        }
    #endif
}
