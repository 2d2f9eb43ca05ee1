import TenonCore
import Testing

@testable import TenonDataCommands

struct RepeatedKeysTests {
    @Test func `repeats are counted far beyond the keys in memory`() throws {
        var keys = RepeatedKeys(keysMax: 40)
        let numbers = Array(0..<3_000) + Array(2_500..<3_500) + Array(repeating: 900, count: 3_000)
        for (line, number) in zip(1..., numbers) { try keys.add(Bytes("\(number)"), line: line) }
        #expect(try keys.finish() == .init(count: 3_500, line: 3_001, earlierLine: 2_501))
    }

    @Test func `a missing folder is an error`() {
        var keys = RepeatedKeys(keysMax: 1, folder: "/proc/none")
        #expect(throws: (any Error).self) {
            for line in 0..<2_000 { try keys.add(line == 0 ? "a" : "b", line: line) }
        }
    }
}
