import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

/// From the samples of nodes to the output of `tenon top`.
struct LoadOverviewTests {
    private static let start = ContinuousClock.now

    private static func sample(
        _ key: Bytes, by principal: String = "batch", weight: UInt64 = 100,
        kind: LoadSample.Kind = .write
    ) -> LoadSample {
        var sample = LoadSample(kind, weight: weight, keyspace: .default, tablet: TabletID(2))
        var digest = Digest()
        digest.combine(key)
        sample.keys = [LoadSample.Key(beginning: key, digest: digest.value)]
        sample.source = RequestSource(principal: principal, address: "10.0.0.9")
        return sample
    }

    private static var window: SampleWindow {
        var window = SampleWindow()
        let hot = Array(repeating: sample("private/7"), count: 6)
        let quiet = ["open/a", "open/a", "open/a", "open/b"].map { sample($0, by: "shop") }
        window.add(hot + quiet + [sample("private/9", weight: 1, kind: .conflict)], at: start)
        return window
    }

    /// Returns the output for a principal that may read the keys with `prefix`.
    private static func overview(reading prefix: Bytes?, nodes: Int = 1) throws -> LoadOverview {
        let hotspots = window.hotspots { key, _ in prefix.map { key.starts(with: $0) } ?? false }
        let received = try WireList<Hotspot>(decoding: WireList(hotspots).encoded()).values
        let members = (1...3).map {
            Directory.Node(id: NodeID(UInt32($0)), name: "n\($0)", address: "", locality: "")
        }
        let directory = Directory(
            nodes: members, keyspaces: [Directory.Keyspace(id: .default, name: "bank")], tablets: []
        )
        return LoadOverview(directory, (0..<3).map { $0 < nodes ? (received, []) : nil }, rows: 10)
    }

    @Test func `the nodes add up, and the largest cause comes first`() throws {
        let overview = try Self.overview(reading: "", nodes: 2)
        func column(_ list: String, _ field: String) -> [JSON?] {
            guard case .array(let rows)? = overview.json[list] else { return [] }
            return rows.map { $0[field] }
        }
        #expect(column("principals", "principal") == ["batch", "shop"])
        #expect(column("principals", "count") == [1_200, 800])
        #expect(column("keyspaces", "countOfSource") == [1_200])
        #expect(column("ranges", "firstKey") == ["open/a"])
        #expect(column("ranges", "lastKey") == ["private/7"])
        // One sample says nothing about its key.
        #expect(column("keys", "key") == ["private/7", "open/a"])
        #expect(column("conflicts", "key") == ["private/9"])
        #expect(overview.missing == ["n3"])
        #expect(overview.text.contains("batch (60 %)"))
    }

    private static func showsPrivateKey(to prefix: Bytes?) throws -> Bool {
        let overview = try overview(reading: prefix)
        return (overview.text + overview.json.text).contains("private")
    }

    @Test func `a key appears only to a principal that may read it`() throws {
        #expect(try Self.showsPrivateKey(to: "private/"))
        #expect(try !Self.showsPrivateKey(to: "open/"))
        #expect(try !Self.showsPrivateKey(to: nil))
        #expect(try Self.overview(reading: "open/").text.contains("open/a"))
    }

    #if PLANTED_FAULTS
        @Test func `the check of keys finds its planted fault`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .hotspotShowsKeys
                let isFound = try LoadOverviewTests.showsPrivateKey(to: nil)
                precondition(isFound, "the fault is not found")
            }
        }
    #endif

    @Test func `samples end with the window, and have a bound`() {
        var window = Self.window
        window.advance(to: Self.start + .seconds(29))
        #expect(!window.hotspots { _, _ in true }.isEmpty)
        window.advance(to: Self.start + .seconds(31))
        #expect(window.hotspots { _, _ in true }.isEmpty)
        window.add(Array(repeating: Self.sample("a", weight: 1), count: 9_000), at: Self.start)
        #expect(window.hotspots { _, _ in true }.first?.count == 8_192)
    }

    @Test func `a minute has the mean of the rates and the worst percentile, for one day`() {
        var journal = Journal()
        for second in UInt64(0)...120 {
            var point = HistoryPoint(at: WallTime(milliseconds: 1_000 * second))
            (point[.writes], point[.writeP99Micros]) = (second < 30 ? 100 : 0, second)
            journal.add(point)
        }
        let minutes = journal.minutes.elements
        #expect(minutes.map(\.time.milliseconds) == [60_000, 120_000])
        #expect(minutes.map { $0[.writes] } == [50, 0])
        #expect(minutes.map { $0[.writeP99Micros] } == [59, 119])
        let sum = HistoryPoint.sum(
            of: [minutes, minutes], step: 60_000, count: 9, until: minutes[0].time)
        #expect(sum.map { [$0[.writes], $0[.writeP99Micros]] } == [[100, 59]])
        for minute in UInt64(3)...2_000 {
            journal.add(HistoryPoint(at: WallTime(milliseconds: 60_000 * minute)))
        }
        #expect(journal.minutes.count == 24 * 60)
    }
}
