import TenonChecker
import TenonCore
import Testing

/// Histories of a tablet that was split at "m" for some time.
@Suite struct KeySectionTests {
    /// The history is right with the border "m", and wrong with a border beside its keys.
    private func needsTheBorder(_ fill: (inout HistoryBuilder) -> Void) -> Bool {
        verdict(border: "m", fill) == .holds && verdict(border: "zz", fill).isViolation
    }

    private func verdict(border: Bytes, _ fill: (inout HistoryBuilder) -> Void) -> Verdict {
        var history = HistoryBuilder()
        fill(&history)
        return VersionReplay(sections: KeySections(borders: [border])).verdict(
            of: history.operations)
    }

    @Test(arguments: [10, 20] as [UInt64])
    func `each side of a border has its own versions`(version: UInt64) {
        #expect(
            needsTheBorder {
                $0.put("a", "1", 0...1, at: 20)
                $0.put("m", "2", 2...3, at: version)
            })
    }

    @Test func `a lost write can have a version of the other side`() {
        #expect(
            needsTheBorder {
                $0.put("a", "1", 0...5, at: 20)
                $0.put("m", "2", 0...5, .unknown)
                $0.get("m", "2", 6...7, version: 20, at: 20)
            })
        #expect(
            needsTheBorder {
                $0.put("m", "2", 0...1, at: 19)
                $0.put("a", "1", 2...5, at: 20)
                $0.delete("m", 2...5, .unknown)
                $0.get("m", nil, 6...7, at: 20)
            })
    }

    @Test func `a page that ends at the border says nothing about the other side`() {
        #expect(
            needsTheBorder {
                $0.put("m", "1", 0...1, at: 20)
                $0.scan("a", "z", [], 2...3, at: 10, rest: "m")
            })
    }

    @Test(arguments: ["a", "m"] as [Bytes])
    func `a read over the border must have the writes of both sides`(key: Bytes) {
        let found = verdict(border: "m") {
            $0.put(key, "1", 0...1, at: 20)
            $0.scan("a", "z", [], 2...3, at: 10)
        }
        #expect(found.isViolation)
    }

    @Test func `a write over the border shares its version with neither side`() {
        let found = verdict(border: "m") {
            $0.put("x", "1", 0...1, at: 20)
            $0.deleteRange("a", "n", 0...1, at: 20)
        }
        #expect(found.isViolation)
    }
}
