import TenonCore
import TenonKV
import Testing

/// One replica can have an entry of release 0.1 in its tables, while another replica applies this
/// entry after the migration. Both must have the same data and the same log digest (Rule U2).
@Suite struct MigratedEntryTests {
    private let tablet: TabletHarness
    private let large = Bytes([UInt8](repeating: 7, count: 900))

    init() throws {
        var configuration = StateMachine.Configuration()
        configuration.entryAnswerBytesMax = 1 << 10
        tablet = try TabletHarness(
            bounds: KeyInterval(lower: "", upper: "m"), configuration: configuration)
        tablet.logic = .migrated
        try tablet.apply(.put("a", large), .put("k", "1"))
    }

    private func transaction(_ steps: Operation...) -> Operation {
        .transaction(Transaction(conditions: [], then: steps))
    }

    @Test func `a range beyond the tablet deletes its part inside`() throws {
        try tablet.apply(transaction(.deleteRange(from: "c", to: nil), .put("b", "2")))
        #expect(try tablet.value("k") == nil)
        #expect(try tablet.value("b") == "2")
        try tablet.apply(.deleteRange(from: "b", to: "z"))
        #expect(try tablet.value("b") == nil)
        tablet.logic = .first
        #expect(try tablet.apply(.deleteRange(from: "a", to: "z")) == [.notRun(.outsideTablet)])
    }

    @Test func `a write from the future has its old outcome`() throws {
        let session = Session.of(1, firstIssue: Timestamp(WallTime(milliseconds: 9_000_000)))
        #expect(
            try tablet.apply([Command(operation: .put("b", "2"), session: session)]) == [
                .refused(reason: "first issued ahead of the tablet's time")
            ])
    }

    @Test func `repeated answers count in full, and a full entry refuses every step`() throws {
        let read = Command(
            operation: transaction(.get(key: "a")), session: .of(1, firstIssue: tablet.nextVersion))
        let outcomes = try tablet.apply([
            read, read, Command(operation: transaction(.put("b", "2"))),
            Command(operation: transaction()),
        ])
        var writer = ByteWriter()
        outcomes[0].encode(to: &writer)
        let space = 1_024 - 2 * writer.count
        #expect(outcomes[2] == .refused(reason: "the transaction's answers are over \(space) B"))
        #expect(
            outcomes[3]
                == .transaction(version: tablet.state.lastVersion, succeeded: true, results: []))
        #expect(try tablet.value("b") == nil)
    }
}
