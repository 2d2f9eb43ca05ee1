import TenonCore
import TenonDispatch
import TenonWire
import Testing

/// The rounds of a search for one instant, and its result (Rule S16).
struct CutSearchTests {
    /// The tablets 2, 3 and 4, which begin at the empty key, `g` and `p`.
    private let tablets = [("", "g"), ("g", "p"), ("p", nil)].enumerated().map {
        (place, keys: (Bytes, Bytes?)) in
        TabletDescriptor(
            id: TabletID(UInt64(2 + place)), keyspace: .default, generation: .first, lower: keys.0,
            upper: keys.1)
    }

    private var parts: [CutSearch.Part] { CutSearch.Part.parts(of: [.everything], in: tablets) }

    /// Returns the version of a second.
    private func at(_ second: UInt64) -> Timestamp {
        Timestamp(WallTime(milliseconds: second * 1_000))
    }

    /// Returns steady answers of replicas without a leader, one for each tablet.
    private func answers(_ seconds: UInt64...) -> [CutAnswer] {
        zip(tablets, seconds).map { tablet, second in
            let point = ReadPoint(
                tablet: tablet.id, version: at(second), age: .within(milliseconds: 7))
            var answer = CutAnswer(point: point, isSteady: true, floor: .zero)
            answer.hasLeader = false
            return answer
        }
    }

    // MARK: The newest values

    @Test(arguments: [CutSearch.Goal.read, .snapshot])
    func `a search ends after steady probes and checks, without a pause`(goal: CutSearch.Goal) {
        var search = CutSearch(of: parts, for: goal, id: 1)
        search.take(answers(5, 9, 7), after: .zero)
        let chosen = (goal == .read ? [5, 9, 7] : [9, 9, 9]).map(at)
        #expect(search.requests.map(\.since) == [5, 9, 7].map(at))
        #expect(search.requests.map(\.at) == chosen && search.versions == nil)
        #expect(search.requests.allSatisfy { $0.pause == nil })
        search.take(answers(20, 20, 20), after: .zero)
        #expect(search.versions == chosen && search.failures == 0)
    }

    @Test func `each failed check begins longer pauses, which the next checks end`() {
        var search = CutSearch(of: parts, for: .read, id: 1)
        var (spoilt, all) = (answers(5, 9, 7), [CutRequest.Pause]())
        spoilt[1].isSteady = false
        search.take(answers(5, 9, 7), after: .zero)
        for milliseconds: UInt32 in [110, 220] {
            search.take(spoilt, after: .milliseconds(10))
            let pauses = search.requests.compactMap(\.pause)
            #expect(pauses.map(\.milliseconds) == [milliseconds, milliseconds, milliseconds])
            #expect(search.requests.allSatisfy { $0.since == nil })
            search.take(spoilt, after: .zero)
            #expect(search.requests.map(\.pause) == pauses && search.requests[0].since == at(5))
            all += pauses
        }
        #expect(Set(all.map(\.number)).count == 6 && search.versions == nil)
    }

    @Test(arguments: [false, true])
    func `a scan asks for each page that a tablet holds for it`(isReversed: Bool) throws {
        var search = CutSearch(of: parts, for: .scan(isReversed: isReversed), id: 1)
        search.take(answers(5, 9, 7), after: .zero)
        let checks = isReversed ? search.requests.reversed() : search.requests
        search.take(answers(5, 9, 7), after: .zero)
        let scan = ScanRequest(from: "", to: nil, limit: 9, isReversed: isReversed)
        var place: ScanPlace?
        for check in checks {
            let step = try ScanStep(of: scan, at: place, in: tablets, cut: search.cut)
            #expect(step.request.page == check.heldPage && step.request.at == check.at)
            place = step.place(after: nil)
        }
        #expect(place == nil)
    }

    @Test func `a cut joins equal sections, and survives its encoding`() throws {
        let sections: [(Bytes, UInt64)] = [("b", 5), ("g", 5), ("p", 7), ("t", 3)]
        let cut = Cut(sections.map { Cut.Section(lower: $0, version: at($1)) })
        #expect(cut.sections.map(\.lower) == ["", "p", "t"])
        let keys = KeyInterval(lower: "c", upper: "t")
        #expect(cut.firstSection(of: keys, isReversed: false).version == at(5))
        #expect(
            cut.firstSection(of: keys, isReversed: true).keys == KeyInterval(lower: "p", upper: "t")
        )
        #expect(cut.clipped(to: KeyInterval(lower: "p", upper: "t")) == Cut(at: at(7)))
        var writer = ByteWriter()
        cut.encode(to: &writer)
        var reader = ByteReader(Bytes(writer.take()))
        #expect(try Cut(from: &reader) == cut)
    }

    // MARK: Stale values

    private func stale(
        _ answers: [CutAnswer], of parts: [CutSearch.Part]? = nil, _ staleness: Staleness = .any
    ) -> CutSearch {
        var search = CutSearch(
            of: parts ?? self.parts, for: .read, staleness: staleness, among: tablets, id: 1)
        search.take(answers, after: .zero)
        return search
    }

    /// Returns answers in which the second tablet has a commit at second 8 with `tablet`.
    private func sharing(with tablet: UInt64, generation: Generation = .first) -> [CutAnswer] {
        var all = answers(2, 9, 7)
        all[1].partners.note(
            Participant(tablet: TabletID(tablet), generation: generation), at: at(8))
        return all
    }

    @Test func `only a replica that lacks a commit holds a stale read back`() {
        let free = stale(answers(2, 9, 7))
        #expect(free.versions == [2, 9, 7].map(at) && free.age == .within(milliseconds: 7))
        let held = stale(sharing(with: 4))
        #expect(held.versions == [2, 7, 7].map(at) && held.age == .unknown)
        let outside = stale(Array(sharing(with: 4).prefix(2)), of: Array(parts.prefix(2)))
        #expect(outside.versions == [2, 9].map(at))
    }

    @Test func `a commit after an unknown split or merge may have any keys`() {
        #expect(stale(sharing(with: 5)).versions == [2, 2, 2].map(at))
        #expect(stale(sharing(with: 4, generation: Generation(2))).versions == [2, 2, 2].map(at))
        var restarted = answers(2, 9, 7)
        restarted[1].partners = CommitPartners(unknownThrough: at(3))
        #expect(stale(restarted).versions == [2, 2, 2].map(at))
    }

    @Test func `two parts of one tablet get the same version`() {
        let both = [
            CutSearch.Part(tablets[0], keys: ["a"]), CutSearch.Part(tablets[0], keys: ["b"]),
        ]
        #expect(stale(answers(2) + answers(4), of: both).versions == [2, 2].map(at))
    }

    @Test func `the leaders help if the older version is gone, too old, or hides much`() {
        let highest = [9, 9, 9].map(at)
        var all = sharing(with: 4)
        #expect(stale(all, .within(milliseconds: 100)).versions == highest)
        all[1].floor = at(8)
        #expect(stale(all).versions == highest)
        all[1].floor = .zero
        for place in all.indices { all[place].hasLeader = true }
        #expect(stale(all).versions == highest)
        // A read at the highest version would wait for the old transaction.
        all[2].isSteady = false
        #expect(stale(all).versions == [2, 7, 7].map(at))
    }

    @Test func `with a bound for the age, an open transaction makes all versions equal`() {
        var all = answers(2, 9, 7)
        all[2].isSteady = false
        #expect(stale(all, .within(milliseconds: 100)).versions == [9, 9, 9].map(at))
    }
}
