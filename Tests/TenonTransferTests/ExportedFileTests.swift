import TenonCore
import TenonTransfer
import Testing

@Suite struct ExportedFileTests {
    private func export(_ records: [TransferRecord], as format: TransferFormat) -> [UInt8] {
        var writer = RecordWriter(format)
        var output = writer.opening
        for record in records { writer.write(record, to: &output) }
        return output + writer.closing
    }

    @Test(arguments: TransferFormat.allCases)
    func `a round trip keeps all bytes and lifetimes`(format: TransferFormat) {
        var random = SeededGenerator(seed: 3)
        let words =
            ["key", "value", "\u{FEFF}", "\nkey;value\n", "PK\u{3}\u{4}"]
            + "\t\n\r,;\" '=\\nt{[\0😀".map { String($0) }
        func bytes() -> Bytes {
            if random.below(8) == 0 { return Bytes([UInt8(random.below(256))]) }
            return Bytes(
                (0..<random.below(5)).compactMap { _ in words.randomElement(using: &random) }
                    .joined())
        }
        for _ in 0..<400 {
            let keys = Set((0..<random.below(4)).map { _ in bytes() }).sorted()
            let records = keys.map { key in
                let time = WallTime(milliseconds: 1_800_000_000_000 + random.below(1 << 40))
                return TransferRecord(
                    key: key, value: bytes(), expiresAt: random.below(4) == 0 ? time : nil)
            }
            let reading = Reading(bytes: export(records, as: format)) { $0.format = format }
            #expect(reading.records == records && reading.errors.isEmpty, "\(reading)")
            let named = Reading(bytes: export(records, as: format)) {
                $0.format = format
                $0.dialect = format == .tsv ? .export : nil
            }
            #expect(named.records == records && named.errors + named.doubts == [], "\(named)")
        }
    }

    @Test func `a record without a lifetime has the bytes of the releases`() {
        let records = [TransferRecord(key: "a\t", value: "\"x\"\\\n\r")]
        #expect(export(records, as: .tsv) == Array("a\\t\t\"x\"\\\\\\n\r\n".utf8))
        #expect(
            export(records, as: .ndjson) == Array(#"{"key":"a\t","value":"\"x\"\\\n\r"}\#n"#.utf8))
    }

    @Test func `an old export or script keeps its meaning, with a doubt`() {
        let old = Reading("\"a\"\t\"1\"\r\n\"b\"\tC:\\new\r\n") { $0.format = .tsv }
        old.expect("\"a\"=\"1\"\r", "\"b\"=C:\new\r")
        old.expectDoubt(line: 1, "carriage return")
        Reading("b\t\"1\"\na\tx\\ny\rz") { $0.format = .tsv }.expect("b=\"1\"", "a=x\ny\rz")
    }

    @Test(arguments: ["=1+1", "+1", "-1", "@A1", "\t1", " =1", "'a"])
    func `a spreadsheet gets no formula`(cell: String) {
        let file = export([TransferRecord(key: Bytes(cell), value: Bytes(cell))], as: .csv)
        #expect(
            String(decoding: file, as: UTF8.self).hasSuffix("\r\n\"'\(cell)\",\"'\(cell)\",,\r\n"))
        Reading("key,value\na,'\(cell)").expect("a='\(cell)")
    }

    @Test(arguments: ["x;=1+1;y", "\t=1", "x\t@A1", "x\r\n-1+1", "x; \"+1\""])
    func `no formula appears where other delimiters split the cell`(cell: String) {
        for record in [
            TransferRecord(key: Bytes(cell), value: "1"),
            TransferRecord(key: "a", value: Bytes(cell)),
        ] {
            let file = export([record], as: .csv)
            #expect(String(decoding: file, as: UTF8.self).hasSuffix(",base64\r\n"))
            #expect(Reading(bytes: file).records == [record])
        }
        let harmless = export([TransferRecord(key: "a;b", value: "x=1;y=-2")], as: .csv)
        #expect(String(decoding: harmless, as: UTF8.self).contains(#""a;b","x=1;y=-2""#))
    }

    @Test(arguments: ["=1+1", "+A1", "-1+1", "@A1", " =1", "\"=1\"", "x;=1", "x,-A1", "x\r=1"])
    func `a formula in TSV is in base64`(cell: String) {
        for record in [
            TransferRecord(key: Bytes(cell), value: "1"),
            TransferRecord(key: "a", value: Bytes(cell)),
        ] {
            let file = export([record], as: .tsv)
            #expect(String(decoding: file, as: UTF8.self).hasSuffix("\tencoding=base64\n"))
            #expect(Reading(bytes: file) { $0.dialect = .export }.records == [record])
        }
    }

    @Test(arguments: ["-20.50", "+49 30 1234", "a=b", "x-y", "[1,-2]", #"{"a":-1,"b":"@"}"#])
    func `a number or a text in TSV stays readable`(cell: String) {
        let file = export([TransferRecord(key: "a", value: Bytes(cell))], as: .tsv)
        #expect(file == Array("a\t\(cell)\n".utf8))
    }

    @Test func `a total below the lines of a script is doubted`() {
        let text = "a\t100\nb\t95\nTotal\t195\n"
        Reading(text) { $0.format = .tsv }.expectDoubt(line: 3, "total")
        Reading(text) { $0.dialect = .export }.expectClean("a=100", "b=95", "Total=195")
    }

    @Test func `an export that is cut within its last line is refused`() {
        Reading("a\t100\nb\t95") { $0.dialect = .export }.expectError(line: 2, "cut")
    }

    @Test(arguments: TransferFormat.allCases)
    func `an import can ignore lifetimes`(format: TransferFormat) {
        let record = TransferRecord(
            key: "a", value: "1", expiresAt: WallTime(milliseconds: 1 << 41))
        let file = export([record], as: format)
        #expect(Reading(bytes: file).records == [record])
        let ignoring = Reading(bytes: file) { $0.keepsLifetimes = false }
        #expect(ignoring.records == [TransferRecord(key: "a", value: "1")])
    }
}
