import TenonClient
import TenonCore
import TenonText
import Testing

@testable import TenonRequests

/// The meaning of fields that a write gives or omits.
@Suite struct JSONWriteTests {
    private func work(_ text: String) throws -> JSONRequest.Work {
        try JSONRequest(JSONParser.parse(Array(text.utf8)[...])).work
    }

    /// Whether a write is refused, on its own and as a step.
    private func refusals(_ write: String) throws -> [Bool] {
        try [write, #"{"op":"txn","then":[\#(write)]}"#].map {
            if case .refused(let error) = try work($0) { error.kind == .invalid } else { false }
        }
    }

    @Test(arguments: [
        "", #","prefix":"""#, #","prefix64":"""#, #","from":"a""#, #","to":"b""#,
        #","from":"","to":"b""#,
    ])
    func `an open range is deleted only with the word all`(range: String) throws {
        #expect(try refusals(#"{"op":"deleteRange"\#(range)}"#) == [true, true])
        #expect(try refusals(#"{"op":"deleteRange","all":false\#(range)}"#) == [true, true])
        #expect(try refusals(#"{"op":"deleteRange","all":true\#(range)}"#) == [false, false])
    }

    @Test func `the last prefix of all needs no further word`() throws {
        #expect(try refusals(#"{"op":"deleteRange","prefix64":"/w=="}"#) == [false, false])
    }

    @Test(arguments: ["if", "skipUnless"])
    func `only if is a condition of the transaction`(field: String) throws {
        let step = #"{"op":"delete","key":"a","\#(field)":{"value":"1"}}"#
        let work = try work(#"{"op":"txn","explain":true,"then":[\#(step)]}"#)
        guard case .transaction(let meant, explains: true, _) = work else {
            throw InputError("another request")
        }
        let spelt = Transaction(conditions: [], then: [.delete(key: "a", condition: .value("1"))])
        let guarded = Transaction(
            conditions: [.key("a", .value("1"))], then: [.delete(key: "a", condition: .none)],
            else: [.get(key: "a")])
        #expect(meant == (field == "if" ? guarded : spelt))
        #expect(work.write == .transaction(spelt), "all releases must have this fingerprint")
    }

    @Test func `a step has one condition`() {
        let step = #"{"op":"delete","key":"a","if":{"absent":true},"skipUnless":{"absent":true}}"#
        #expect(throws: InputError.self) { try work(#"{"op":"txn","then":[\#(step)]}"#) }
    }

    @Test(arguments: [
        ("", true, false), (#","keepLifetime":true"#, true, true),
        (#","keepLifetime":false"#, false, false),
    ])
    func `an add restarts a TTL only on request`(field: String, keeps: Bool, isSpelt: Bool) throws {
        let work = try work(#"{"op":"add","key":"a","amount":1,"expiresInMs":5\#(field)}"#)
        guard case .add(var addition, _) = work else { throw InputError("another request") }
        #expect(addition.keepsLifetime == keeps)
        addition.keepsLifetime = isSpelt
        #expect(work.write == .add(addition), "all releases must have this fingerprint")
    }

    @Test func `an add cannot remove a TTL`() throws {
        #expect(
            try refusals(#"{"op":"add","key":"a","amount":1,"keepLifetime":false}"#) == [
                true, true,
            ])
    }

    @Test func `a token above its length is refused, although its form is right`() {
        let longest = Bytes([UInt8](repeating: 1, count: Limits.keyBytesMax))
        #expect(PageCursor(Base64.encode(longest)) != nil)
        #expect(PageCursor(Base64.encode(longest.successor)) == nil)
        // Format 1 and a border, followed by the key.
        #expect((try? AnswerJSON.token(Base64.encode(Bytes([1, 1] + longest.array)))) != nil)
        let long = Bytes([UInt8](repeating: 1, count: ScanToken.bytesMax + 1))
        #expect(throws: TenonError.self) { try AnswerJSON.token(Base64.encode(long)) }
        #expect(throws: TenonError.self) { try ScanToken(bytes: long) }
    }
}
