import TenonCore
import TenonText
import Testing

@Suite struct TerminalTextTests {
    @Test func `a field shows each character that a terminal would obey or hide`() {
        let pairs = [
            ("a\u{1B}[2K\r\n\tb", #"a\u001b[2K\r\n\tb"#),
            ("\0\u{7F}\u{85}\u{9B}", #"\u0000\u007f\u0085\u009b"#),
            ("\u{202E}\u{2066}\u{200F}\u{2028}", #"\u202e\u2066\u200f\u2028"#),
            ("\u{E0041}", #"\udb40\udc41"#), (#"上海 é 💶 C:\n"#, #"上海 é 💶 C:\n"#),
        ]
        for (text, shown) in pairs {
            #expect(TerminalText.field(text) == shown)
            #expect(TerminalText.field(shown) == shown)
        }
    }

    @Test func `bytes that are not UTF-8 are shown one by one`() {
        let bytes = Bytes([0x9B, 0x61, 0xE4, 0xB8, 0xC3, 0xA9, 0xC0, 0x9B, 0xF0])
        #expect(TerminalText.field(bytes) == #"\x9ba\xe4\xb8é\xc0\x9b\xf0"#)
    }

    @Test func `finished output keeps only its tabs and ends of lines`() {
        #expect(TerminalText.lines("a\tb\r\nc\rd\u{8}\n".utf8) == "a\tb\r\nc\\rd\\u0008\n")
    }

    @Test func `further lines of a message are indented only on a terminal`() {
        #expect(TerminalText.message("a\u{1B}\nb", isOnTerminal: true) == "a\\u001b\n    b")
        #expect(TerminalText.message("a\u{1B}\nb", isOnTerminal: false) == "a\\u001b\nb")
    }

    @Test func `escaped JSON has the same value`() throws {
        let json: JSON = ["a\u{7F}": "\\\u{9B}\u{202E}\n\u{E0041}上"]
        let shown = TerminalText.lines(json.bytes)
        #expect(shown != json.text)
        #expect(try JSONParser.parse(Array(shown.utf8)[...]) == json)
    }

    @Test func `a cell stays in its line and its column`() {
        let table = TextTable(header: ["key", "by"], rows: [["a\nb", "c"]])
        #expect(table.description == "key   by\na\\nb  c")
    }
}
