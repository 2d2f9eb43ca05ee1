import TenonCore
import TenonText
import TenonTransfer
import Testing

@Suite struct PseudonymTests {
    @Test func `a path finds its field in arrays, in escapes and in names with dots`() throws {
        var pseudonyms = Pseudonyms(for: ["id", "owner.iban", "nmae"]) { "<\($0.count)>" }
        let cases: [(Bytes, Bytes)] = [
            (#"{"id":4711,"sum":1.10,"name":"Li"}"#, #"{"id":"<4>","sum":1.10,"name":"Li"}"#),
            (#"[{"\u0069d":"4711"},{"id":null}]"#, #"[{"id":"<4>"},{"id":null}]"#),
            (#"{"owner":[{"iban":["DE",{"a":1}]}]}"#, #"{"owner":[{"iban":["<2>","<7>"]}]}"#),
            (
                #"{"owner.iban":"DE","id.old":1,"idea":1}"#,
                #"{"owner.iban":"<2>","id.old":"<1>","idea":1}"#
            ),
        ]
        for (value, expected) in cases {
            #expect(try pseudonyms.replacingFields(of: value) == expected)
        }
        #expect(pseudonyms.unseen == ["nmae"])
        #expect(try pseudonyms.replacing(key: "account/4711", behind: 8) == "account/<4>")
    }

    @Test(arguments: ["id=4711", "", #""{\"id\":4711}""#, #"{"id":1,"id":2}"#])
    func `a value that could hide a field is refused`(value: String) {
        var pseudonyms = Pseudonyms(for: ["id"]) { _ in "" }
        #expect(throws: JSONError.self) { try pseudonyms.replacingFields(of: Bytes(value)) }
    }
}
