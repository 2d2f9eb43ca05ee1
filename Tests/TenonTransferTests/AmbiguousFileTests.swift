import TenonCore
import TenonTransfer
import Testing

@Suite struct AmbiguousFileTests {
    private static let refused: [(String, Int, String)] = [
        ("a;1,5\nb;2,5\n", 1, "--delimiter"), ("name,city\nalice,Oslo\n", 1, "--no-header"),
        ("a;1,50\nb;2,50;\nc;3,50\n", 1, "--delimiter"),
        ("id,a,b\n1,2,3\n", 1, "--key"), ("a\t1\nb\tC:\\new\n", 2, "--dialect plain"),
        ("key,value\na,1,234\n", 2, "2 columns"), ("key,value\n\na\n", 3, "2 columns"),
        ("key,value\n,1\n", 2, "empty"), ("key,value\na,\"1\nb,2\n", 2, "never closed"),
        ("key,value\na,\"1\"2\n", 2, "closing quote"),
        ("key,value,value\n1,2,3\n", 1, "two columns"), ("Title\na,1\nb,2\n", 1, "--skip-lines"),
        ("key,value,expiresAt\na,1,60\n", 2, "--no-ttl"), (#"{"id":1}"#, 1, "--key"),
        (#"[{"key":"a","value":1}"#, 1, "incomplete"), ("[{}\n{}]", 2, "a comma"),
    ]
    private static let doubted: [(String, Int, String)] = [
        ("a\t1\r\nb\t2\r\n", 1, "--dialect export"), ("a\t1\nb\t2\r\n", 2, "carriage return"),
        ("a\t\"x\"\n", 1, "begins with a quote"), ("b\t1\na\t\"x\"\n", 2, "quotes around cells"),
        ("a\tx\\ny\n", 1, "escapes or text"), ("b\t1\na\tx\\ny\n", 2, "as text"),
        ("\t\na\t1\n", 1, "empty key"), ("Who\tSum\na\t1\n", 1, "--header"),
        ("Title\t\n\t\na\t1\n", 1, "--skip-lines 1"), ("b,2\nkey,value\na,1\n", 1, "title"),
        ("Kunde\tStadt\na\tOslo\n", 1, "--header"), ("Land,2024\nNO,5\n", 1, "--header"),
        ("key,value\na, 1\n", 2, "--trim"), ("key,value\na,1\nTotal,1\n", 3, "total"),
        ("key,value\n-,EUR\na,1\nb,2\n", 2, "units"),
        ("key,value\na\u{A0},1\n", 2, "invisible"), ("key,value,x\na,1,2\n", 1, "not be stored"),
        (#"{"key":"a","value":1,"ttl":5}"#, 1, "not be stored"),
        ("key,value\n6.22202E+18,1\n", 2, "rounded"), ("key;value\n6,2E+18;1\n", 2, "rounded"),
    ]

    @Test(arguments: refused)
    func `an error names the line and the cause`(text: String, line: Int, words: String) {
        Reading(text).expectError(line: line, words)
    }

    @Test(arguments: doubted)
    func `a doubt names the line and the cause`(text: String, line: Int, words: String) {
        Reading(text).expectDoubt(line: line, words)
    }

    @Test func `a form that loses nothing gets only a note`() {
        Reading("Title\nkey,value\na,1\n").expectNote(line: 2, "title")
        Reading("key,a,a\n1,2,3\n").expectNote(line: 1, "twice")
    }

    @Test func `an option decides, and ends the doubt`() {
        let file = "a\t\"C:\\new\"\r\n"
        let readings: [(Reading, String)] = [
            (Reading(file) { $0.dialect = .export }, "a=\"C:\new\"\r"),
            (Reading(file) { $0.dialect = .quoted }, #"a=C:\new"#),
            (Reading(file) { $0.dialect = .plain }, #"a="C:\new""#),
            (Reading("a;1,5") { $0.delimiter = UInt8(ascii: ";") }, "a=1,5"),
            (Reading("x,y\na,b") { $0.hasHeader = true }, "a=b"),
            (Reading("key,value") { $0.hasHeader = false }, "key=value"),
            (Reading("key,value\n1E+18,1") { $0.accepted = [.roundedKeys] }, "1E+18=1"),
            (Reading("key,value\na\u{A0},1") { $0.accepted = [.invisibleCharacters] }, "a\u{A0}=1"),
            (Reading("a , 1") { $0.trims = true }, "a=1"),
            (Reading("\"Title\r\na,1") { $0.skippedLines = 1 }, "a=1"),
        ]
        for (reading, pair) in readings {
            reading.expect(pair)
            #expect(reading.warnings == [])
        }
    }

    @Test(arguments: [
        "1", "[]", "{}", #"{"key":"a"}"#, #"{"value":"a"}"#, #"{"key":[],"value":"a"}"#,
        #"{"key":"a","key64":"YQ==","value":"a"}"#, #"{"key64":"?","value":"a"}"#, #"{"key":"a"#,
        #"{"key":"a","value":null}"#, #"{"key":"a","value":"b"} x"#,
    ])
    func `an invalid JSON line affects no other line`(line: String) {
        let good = #"{"key":"a","value":"1"}"#
        let reading = Reading("\(good)\n\(line)\n\(good)")
        reading.expectError(line: 2, "")
        #expect(reading.pairs == ["a=1", "a=1"])
    }

    @Test(arguments: [
        ("no tab", "no tab"), ("a\tb\tc", "second tab"), ("a\tb\\", "backslash"),
        ("a\\x\tb", "backslash"),
    ])
    func `the dialect of exports refuses other lines`(line: String, words: String) {
        Reading(line) { $0.dialect = .export }.expectError(line: 1, words)
    }

    @Test func `random text never traps, and the size of the pieces has no effect`() {
        var random = SeededGenerator(seed: 5)
        let words =
            ["key", "value", "sep=", "\u{FEFF}"] + "\t\n\r,;\" \\n1{}[]:\0".map { String($0) }
        for _ in 0..<500 {
            let text = (0..<random.below(14)).compactMap { _ in words.randomElement(using: &random)
            }.joined()
            let key = [nil, nil, "key", "2"][Int(random.below(4))]
            let inPieces = Reading(bytes: Array(text.utf8), pieceBytes: 1) { $0.key = key }
            let whole = Reading(text) { $0.key = key }
            #expect(inPieces == whole)
        }
    }
}
