import TenonChecker
import TenonCore
import TenonHistory
import TenonText
import Testing

@Suite("History file")
struct HistoryFileTests {
    private let examples = Array(HistoryExamples.text.utf8)

    /// Returns the value of each line, with the fields of all objects in the order of their names.
    private func fields(of file: [UInt8]) throws -> [JSON] {
        func sorted(_ json: JSON) -> JSON {
            switch json {
            case .array(let items): .array(items.map(sorted))
            case .object(let members):
                .object(
                    members.sorted { $0.name < $1.name }.map { .init($0.name, sorted($0.value)) })
            default: json
            }
        }
        return try file.split(separator: 0x0A).map { sorted(try JSONParser.parse($0)) }
    }

    @Test func `every form of a line is read, and written as it was`() throws {
        let operations = try HistoryFile.decode(examples)
        #expect(operations.count == 21)
        #expect(try fields(of: HistoryFile.encode(operations)) == fields(of: examples))
    }

    @Test func `a line has the operation that it names`() throws {
        let operations = try HistoryFile.decode(examples)
        #expect(operations[1].action == .put(key: [0xFF, 0], value: [0xFE]))
        #expect(operations[1].result == .unknown && operations[1].answeredAt == nil)
        #expect(operations[3].read == .value("v") && operations[3].version == Timestamp(7))
        #expect(operations[8].action.expectation == .version(Timestamp(3)))
        #expect(operations[10].items.map(\.value) == ["1", "2"])
        #expect(operations[13].rest == "q")
        #expect(operations[15].values.map { $0?.bytes } == [nil, [0xFE]])
        #expect(operations[18].results.count == 9 && operations[18].succeeded == true)
    }

    @Test("Fields may stand in any order, unknown ones are skipped, empty lines too")
    func foreignWriter() throws {
        let text = """

            { "res" : "ok", "key64":"/wA=", "x":[1,{"y":-2.5e3}], "op":"get", "read":null,
            """.split(separator: "\n").joined() + #" "t1":9,"t0":5,"p":3 }"# + "\r\n"
        let operation = try #require(try HistoryFile.decode(Array(text.utf8)).first)
        #expect(operation.action == .get(key: [0xFF, 0]))
        #expect(operation.read == .absent)
        #expect(operation.worker == 3)
    }

    @Test(
        "What is not a history is refused with its line",
        arguments: [
            "{", "[]", "{}", #"{"p":1}"#, #"{"p":1,"t0":2,"t1":1,"op":"get","key":"k","res":"ok"}"#,
            #"{"p":-1,"t0":2,"t1":3,"op":"get","key":"k","res":"ok"}"#,
            #"{"p":1,"t0":2,"t1":3,"op":"get","res":"ok"}"#,
            #"{"p":1,"t0":2,"t1":3,"op":"get","key64":"!!!!","res":"ok"}"#,
            #"{"p":1,"t0":2,"t1":3,"op":"get","key":"\ud800","res":"ok"}"#,
            #"{"p":1,"t0":2,"t1":3,"op":"get","key":"k","res":"fine"}"#,
            #"{"p":1,"t0":2,"t1":3,"op":"get","key":"k","res":"ok","res":"fail"}"#,
            #"{"p":1,"t0":2,"t1":3,"op":"get","key":"k","res":"ok"} x"#,
            String(repeating: "[", count: 100_000),
        ])
    func malformedLines(line: String) {
        #expect(throws: HistoryError.self) { try HistoryFile.decode(Array(("\n" + line).utf8)) }
    }

    @Test func `an error names the field as the line does`() {
        let line = #"{"p":1,"t0":2,"t1":3,"op":"getMany","keys64":["!!!!"],"res":"ok"}"#
        #expect(throws: HistoryError.line(1, .field("keys64"))) {
            try HistoryFile.decode(Array(line.utf8))
        }
    }

    @Test(arguments: [
        (#""p":1.5,"t0":2"#, HistoryError.field("p")), (#""p":1,"t0":-1"#, .field("t0")),
        (#""p":1,"t0":2,"t1":1e99"#, .field("t1")), (#""p":1,"t0":2,"limit":-1"#, .field("limit")),
        (#""p":1,"t0":2,"version":-1"#, .field("version")),
        (#""p":1,"t0":2,"at":{"tablet":0.5,"version":"1"}"#, .field("tablet")),
        (#""p" 1"#, .notJSON("a colon is missing, at byte 6")),
    ])
    func `an error has the wrong number or the reason of the parser`(
        fields: String, cause: HistoryError
    ) {
        let line = #"{\#(fields),"op":"get","key":"k","res":"ok"}"#
        #expect(throws: HistoryError.line(1, cause)) { try HistoryFile.decode(Array(line.utf8)) }
    }

    @Test("Cut anywhere, a line is refused and never read as another")
    func truncations() {
        let line = Array(examples.split(separator: 0x0A)[10])
        for count in 1..<line.count {
            #expect(throws: HistoryError.self) { try HistoryFile.decode(Array(line[..<count])) }
        }
    }

    @Test("Random bytes never crash the reader")
    func randomBytes() {
        var generator = SeededGenerator(seed: 7)
        let alphabet = Array(#"{}[]":,\u0129aeltrsfn "#.utf8) + [0xFF, 0x00, 0xC3]
        for _ in 0..<20_000 {
            let line = (0..<generator.below(40)).map { _ in
                alphabet[Int(generator.below(UInt64(alphabet.count)))]
            }
            _ = try? HistoryFile.decode(line)
        }
    }
}

extension HistoryOperation.Action {
    fileprivate var expectation: Condition? {
        if case .compareAndSet(_, _, let expect) = self { expect } else { nil }
    }
}
