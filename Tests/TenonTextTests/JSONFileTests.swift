import TenonText
import Testing

@Suite struct JSONFileTests {
    private static let names = ["name", "log-level", "sizes", "quiet"]

    /// Returns the fields of a file and its unknown members, or else the error.
    private func read(_ file: some Sequence<UInt8>) -> String {
        do {
            let (known, others) = try JSONFile.parse(written: Array(file)).object(of: Self.names)
            let sizes = try known["sizes"]?.items().map { try $0.integer(UInt8.self) } ?? []
            let fields = "\(try known.required("name").text()) \(sizes)"
            return fields + (try known["quiet"]?.flag() == true ? " quiet" : "")
                + others.map { " \($0.isMisspelt ? "misspelt" : "other"): \($0)" }.joined()
        } catch {
            return "\(error)"
        }
    }

    @Test(arguments: [
        #"{"name": "a//😀#,]", "sizes": [1, 20]}"#,
        "// One\r\n{\"name\": /* \" */ \"a//😀#,]\", # Two\r\"sizes\": [1, 20, /**/ ], }\n// End",
        #"{"//": 1, "//": 2, "$schema": "", "name": "a//😀#,]", "sizes": [1.0, 2e1], "quiet": null}"#,
    ])
    func `comments, marks and encodings give the same result`(text: String) {
        let marked = "\u{FEFF}" + text
        let littleEndian = marked.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        let bigEndian = marked.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        for file in [Array(text.utf8), Array(marked.utf8), littleEndian, bigEndian] {
            #expect(read(file) == "a//😀#,] [1, 20]")
        }
    }

    @Test(
        arguments: [
            [0x7B, 0, 0x7D, 0], [0, 0x7B, 0, 0x7D],
            [0xFF, 0xFE, 0, 0, 0x7B, 0, 0, 0, 0x7D, 0, 0, 0],
        ] as [[UInt8]])
    func `another wide encoding is refused with the remedy`(file: [UInt8]) {
        #expect(read(file).hasSuffix("save the file as UTF-8"))
    }

    @Test(arguments: [
        ("", "the file is empty"), ("[]", "the file must be an object in { }, not a list"),
        ("{}", #""name" is missing"#),
        (#"{"name": 1}"#, #""name" must be a text in quotes, not 1"#),
        (#"{"name": "a", "name": "b"}"#, #""name" stands twice"#),
        (#"{"sizes": [1, 0.8]}"#, #"place 2 in "sizes" must be a whole number, not 0.8"#),
        (#"{"sizes": [256]}"#, "must be from 0 to 255"), (#"{"sizes": [,]}"#, "column 12"),
        (#"{"name": "", "quiet": "no"}"#, "must be true or false"),
        (
            "{\r\n/* é\r\n*/ \"é\": 1 \"b\": 2}",
            "a comma or a closing brace is missing, at line 3, column 11"
        ),
        ("{“name”: 1}", "straight double quotes"), ("{\u{A0}}", "\\u{00A0}"),
        ("{\n/*/", "line 2, column 1: end the comment"), ("{\"a\\", "does not end"),
        (
            #"{"name": "", "Log_Level": 1}"#,
            #"misspelt: "Log_Level" is unknown; the nearest field is "log-level""#
        ),
        (#"{"name": "", "qiuet": 1}"#, #"the nearest field is "quiet""#),
        (#"{"name": "", "names": 1}"#, #"other: "names""#),
        (
            #"{"name": "", "_quiet": 1, "rack": 1}"#,
            #"[] other: "rack" is unknown; the fields are "name", "#
        ),
    ])
    func `a mistake is named with its place`(text: String, words: String) {
        #expect(read(text.utf8).contains(words))
    }

    @Test func `an old encoding is named with its line`() {
        #expect(read(Array("{\n\"K".utf8) + [0xF6, 0x22]).contains("UTF-16, at line 2, column 3"))
    }

    @Test func `a file of a program has no comments and no repeated names`() throws {
        #expect(try JSONFile.parse([0xFF, 0xFE, 0x7B, 0, 0x7D, 0]) == .object([]))
        for text in ["{} // proved", #"{"a": 1, "a": 2}"#] {
            #expect(throws: JSONError.self) { try JSONFile.parse(Array(text.utf8)) }
        }
    }
}
