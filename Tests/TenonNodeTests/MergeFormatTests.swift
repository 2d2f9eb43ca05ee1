import TenonCore
import Testing

@testable import TenonPeerWire
@testable import TenonKV
@testable import TenonNode

/// The messages and log entries of merges.
struct MergeFormatTests {
    private static let plan = TabletMerge(
        number: Timestamp(9), receiver: Participant(tablet: TabletID(2), generation: Generation(4)),
        source: Participant(tablet: TabletID(3), generation: Generation(5)),
        keys: KeyInterval(lower: "m", upper: "x"))

    private static func page(_ items: BackupItem...) -> MergePage {
        MergePage(content: .items(items), version: Timestamp(8), next: .start)
    }

    private static var pages: [MergePage] {
        var sessions = SessionCopy(SessionTable(bounds: .init(), floor: Timestamp(1)))
        let write = SessionCopy.Write(
            sequence: SequenceNumber(2), firstIssue: Timestamp(3), version: Timestamp(4),
            outcome: .declined)
        sessions.clients = [
            SessionCopy.Client(
                id: ClientID(high: 1, low: 2), mark: SequenceNumber(1), latestIssue: Timestamp(3),
                writes: [write])
        ]
        let seams = Seams().handedOver(with: plan.keys, under: Timestamp(2))
        return [
            MergePage(content: .seams(seams), version: Timestamp(8), next: .start),
            page(
                BackupItem("n", at: Timestamp(7), .put("1")),
                BackupItem("o", at: Timestamp(8), .deleteRange(to: "x"))),
            MergePage(content: .end(sessions, rulesFloor: Timestamp(5)), version: Timestamp(8)),
        ]
    }

    private static func page(of lifetime: CopiedLifetime) -> MergePage {
        var next = MergePosition(stage: .lifetimes, key: [4], version: Timestamp(7))
        next.lifetimes = MergePosition.Lifetimes(floor: Timestamp(2), through: Timestamp(3))
        return MergePage(content: .lifetimes([lifetime]), version: Timestamp(8), next: next)
    }

    private static let lifetime = CopiedLifetime(
        key: "n", version: Timestamp(5), due: Timestamp(9), endedAt: Timestamp(6))

    private func decoded(_ bytes: some Sequence<UInt8>) -> MergeMessage.Body? {
        var reader = ByteReader(Array(bytes))
        return try? MergeMessage(from: &reader).body
    }

    private func encoded(_ body: MergeMessage.Body) -> [UInt8] {
        var writer = ByteWriter()
        MergeMessage(body, of: Self.plan).encode(to: &writer)
        return writer.take()
    }

    @Test func `a message survives its encoding, and no part of it is one`() {
        let bodies: [MergeMessage.Body] = [
            .measure, .small, .order, .want(.start), .refuse(.tooLarge), .thaw(.oldScan),
            .thawed(.manySeams), .frozen, .confirm(Generation(6)), .confirmed,
        ]
        let pages = Self.pages + [Self.page(of: Self.lifetime)]
        for body in bodies + pages.map({ .page($0, at: .start, hold: .newest) }) {
            let bytes = encoded(body)
            #expect(decoded(bytes) == body)
            #expect(bytes.indices.allSatisfy { decoded(bytes[..<$0]) == nil })
        }
    }

    @Test(arguments: [
        BackupItem("a", at: Timestamp(7), .delete), BackupItem("n", at: Timestamp(9), .delete),
        BackupItem("n", at: Timestamp(7), .deleteRange(to: nil)),
    ])
    func `a page with other keys or later versions is refused`(item: BackupItem) {
        #expect(decoded(encoded(.page(Self.page(item), at: .start, hold: .newest))) == nil)
    }

    @Test func `a page with an impossible lifetime is refused`() {
        var wrong = [CopiedLifetime](repeating: Self.lifetime, count: 4)
        wrong[0].key = "a"
        wrong[1].version = .zero
        wrong[2].endedAt = Timestamp(5)
        (wrong[3].version, wrong[3].endedAt) = (Timestamp(9), .newest)
        for page in wrong.map(Self.page(of:)) {
            #expect(decoded(encoded(.page(page, at: .start, hold: .newest))) == nil)
        }
    }

    @Test func `a page of lifetimes keeps its bytes`() {
        func wide(_ numbers: UInt8...) -> [UInt8] { numbers.flatMap { [$0, 0, 0, 0, 0, 0, 0, 0] } }
        let parts: [[UInt8]] = [
            wide(8), [4, 1, 0, 0, 0], [1, 0, 0, 0, 110], wide(5, 9, 6), [0x86, 1, 0, 0, 0, 4],
            wide(7, 2, 3),
        ]
        var writer = ByteWriter()
        Self.page(of: Self.lifetime).encode(to: &writer)
        let bytes = writer.take()
        #expect(bytes == Array(parts.joined()))
    }

    @Test func `the steps keep their bytes, and no client can send one`() {
        var digest = Digest()
        let actions: [MergeStep.Action] = [.open, .cancel(.oldScan), .freeze, .thaw]
        for action in actions + Self.pages.map({ .page($0) }) {
            let command = MergeStep(action, of: Self.plan).command
            digest.combine(command)
            #expect(throws: CommandRefusal.self) {
                try StateMachine.validate(command, bounds: .everything)
            }
        }
        #expect(digest.value == 17_590_834_055_235_963_424)
    }
}
