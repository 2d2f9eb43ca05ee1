import TenonCore
import TenonDispatch
import TenonWire
import Testing

/// The steps of scans and backups, while the borders change between two pages (Rule M7).
struct ScanStepTests {
    private func tablets(cutAt borders: [Bytes], generation: UInt64 = 1) -> [TabletDescriptor] {
        ([Bytes()] + borders).enumerated().map { place, lower in
            TabletDescriptor(
                id: TabletID(UInt64(2 + place)), keyspace: .default,
                generation: Generation(generation), lower: lower,
                upper: borders.dropFirst(place).first)
        }
    }

    @Test(arguments: [false, true])
    func `a scan continues at a border that has vanished`(isReversed: Bool) throws {
        let scan = ScanRequest(from: "b", to: "y", limit: 9, isReversed: isReversed)
        let first = try ScanStep(of: scan, at: nil, in: tablets(cutAt: ["m"]))
        let token = PageToken(key: "m", version: nil, isReversed: isReversed).encoded()
        #expect(first.place(after: nil) == .within(first.tablet.id, token: token))
        for place in [first.place(after: nil), .border("m")] {
            let merged = try ScanStep(of: scan, at: place, in: tablets(cutAt: []))
            #expect(merged.request.page == token && merged.place(after: nil) == nil)
            let moved = try ScanStep(of: scan, at: place, in: tablets(cutAt: ["f", "t"]))
            #expect(moved.request.page == token && moved.tablet.lower == "f")
        }
    }

    @Test(arguments: [false, true])
    func `a range that ends at a border has no further page`(isReversed: Bool) throws {
        let scan = ScanRequest(from: "f", to: "t", limit: 9, isReversed: isReversed)
        let cut = tablets(cutAt: ["f", "t"])
        let end = PageToken(key: isReversed ? "f" : "t", version: nil, isReversed: isReversed)
        for place: ScanPlace? in [nil, .within(TabletID(9), token: end.encoded())] {
            let step = try ScanStep(of: scan, at: place, in: cut)
            #expect(step.tablet == cut[1] && step.place(after: nil) == nil)
        }
    }

    @Test func `the position of another scan is refused`() {
        let scan = ScanRequest(from: "f", to: "t", limit: 9)
        let reversed = PageToken(key: "m", version: nil, isReversed: true).encoded()
        let long = Bytes(String(repeating: "m", count: 2 * Limits.keyBytesMax))
        let places: [ScanPlace] = [
            .border("a"), .border("z"), .border(long), .within(TabletID(2), token: reversed),
        ]
        for place in places {
            #expect(throws: CallError.self) {
                try ScanStep(of: scan, at: place, in: tablets(cutAt: ["m"]))
            }
        }
    }

    @Test(
        arguments: [(.expiries, true), (.rangeDeletions, true), (.values, false), (.digest, false)]
            as [(BackupRequest.Subject, Bool)])
    func `a walk in the order of time begins again after a merge`(
        subject: BackupRequest.Subject, beginsAgain: Bool
    ) {
        var request = BackupRequest(subject, of: .everything, after: nil, through: Timestamp(9))
        let (before, after) = (tablets(cutAt: ["m"])[0], tablets(cutAt: [], generation: 2)[0])
        var page = BackupPage()
        #expect(BackupStep(of: request, in: before).completing(page).next == "m")
        (page.next, page.position) = (Bytes(), BackupPage.Position(version: Timestamp(5)))
        request.position = BackupStep(of: request, in: before).completing(page).position
        #expect(BackupStep(of: request, in: before).request.position?.version == Timestamp(5))
        #expect((BackupStep(of: request, in: after).request.position == nil) == beginsAgain)
    }
}
