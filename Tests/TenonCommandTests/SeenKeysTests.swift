import TenonCore
import Testing

@testable import TenonDataCommands

struct SeenKeysTests {
    @Test func `each repeat is found at once, far beyond the keys in memory`() throws {
        var keys = SeenKeys(keysMax: 40)
        // The first thousand keys ascend.
        let numbers = Array(1_000..<2_000) + Array((0..<1_000).reversed())
        for (line, number) in zip(1..., numbers) {
            #expect(try keys.add(Bytes("\(number)"), line: line) == nil)
        }
        for (line, number) in zip(1..., numbers) {
            #expect(try keys.add(Bytes("\(number)"), line: 5_000) == line)
        }
    }

    @Test func `a missing folder is an error`() {
        var keys = SeenKeys(keysMax: 1, folder: "/proc/none")
        #expect(throws: (any Error).self) { try keys.add("a", line: 1) }
    }
}
