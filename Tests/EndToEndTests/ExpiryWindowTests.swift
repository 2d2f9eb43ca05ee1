import TenonCore
import TenonDispatch
import Testing

@Suite struct ExpiryWindowTests {
    @Test func `small windows in turn contain each expiry`() {
        var random = SeededGenerator(seed: 1)
        let numbers = (UInt64(100)..<300).shuffled(using: &random)
        var (start, found): (Bytes?, [UInt64]) = (Bytes(), [])
        while let lower = start {
            var window = ExpiryWindow(of: KeyInterval(lower: lower), bytesMax: 2_000)
            for number in numbers {
                window.add(WallTime(milliseconds: number), of: Bytes("\(number)"), Timestamp(1))
            }
            let held = numbers.compactMap { window[Bytes("\($0)"), Timestamp(1)]?.milliseconds }
            #expect(held.count <= 20 && window[lower, Timestamp(2)] == nil)
            found += held.sorted()
            start = window.keys.upper
        }
        #expect(found == numbers.sorted())
    }
}
