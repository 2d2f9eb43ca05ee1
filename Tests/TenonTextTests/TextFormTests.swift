import TenonCore
import TenonText
import Testing

@Suite("Text forms")
struct TextFormTests {
    @Test func `lengths of time are read with their units, and others refused`() {
        let known: [(String, TimeSpan)] = [
            ("500ms", .milliseconds(500)), ("5s", .seconds(5)), ("1.5s", .milliseconds(1_500)),
            ("0.1ms", .milliseconds(1)), ("2m", .seconds(120)), ("1h", .seconds(3_600)),
        ]
        for (text, span) in known { #expect(TimeSpan(text: text) == span, "\(text)") }
        for text in ["", "5", "0s", "-1s", "s", "1w", "soon", "nans", "infs", "1e99h", "5 s"] {
            #expect(TimeSpan(text: text) == nil, "\(text)")
        }
    }

    @Test func `lengths of time are written in the largest unit without a fraction`() {
        for text in ["1ms", "1500ms", "90s", "2m", "36h"] {
            #expect(TimeSpan(text: text)?.text == text)
        }
        #expect(TimeSpan.zero.text == "0ms")
        #expect(TimeSpan.seconds(7_200).text == "2h")
    }

    @Test func `sizes are read and written with their units`() {
        for text in ["1B", "1000B", "64KiB", "1GiB", "3TiB"] {
            #expect(ByteSize.bytes(of: text).map(ByteSize.text) == text)
        }
        for text in ["", "5", "0MiB", "-1B", "1.5GiB", "256MB", "99999999999TiB"] {
            #expect(ByteSize.bytes(of: text) == nil, "\(text)")
        }
    }

    @Test func `a version of zero is before all times`() {
        let version = Timestamp(WallTime(milliseconds: 1_500))
        #expect(version.text == "1970-01-01T00:00:01.500Z" && version.windowStart == version.text)
        #expect(Timestamp.zero.text == "never" && Timestamp.zero.windowStart == "the beginning")
    }

    @Test("A table is as wide as its cells, numbers to the right")
    func table() {
        let table = TextTable(
            header: ["node", "lag"], rows: [["n1", "5"], ["long name", "1000"], ["n3", "-"]])
        #expect(
            table.description == """
                node        lag
                n1            5
                long name  1000
                n3            -
                """)
    }

    @Test("Sizes are told in the largest unit that leaves a whole number")
    func sizes() {
        #expect(ByteSize.rounded(0) == "0 B")
        #expect(ByteSize.rounded(9_999) == "9999 B")
        #expect(ByteSize.rounded(10_240) == "10 KiB")
        #expect(ByteSize.rounded(64 << 20) == "64 MiB")
        #expect(ByteSize.rounded(.max).hasSuffix("TiB"))
    }
}
