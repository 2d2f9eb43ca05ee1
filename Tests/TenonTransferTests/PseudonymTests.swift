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

    @Test(arguments: [#""Li""#, #""{\"name\":\"Li\"}""#, #"[{"name":"Li"},"Li"]"#, "4711"])
    func `a text or a number in the place of an object is refused`(owner: String) throws {
        let value = Bytes("{\"owner\":\(owner)}")
        var pseudonyms = Pseudonyms(for: ["owner.name"]) { _ in "x" }
        let error = #expect(throws: Pseudonyms.OtherShape.self) {
            try pseudonyms.replacingFields(of: value)
        }
        #expect(error?.path == "owner")
        pseudonyms = Pseudonyms(for: ["owner.name", "owner"]) { _ in "x" }
        #expect(try pseudonyms.replacingFields(of: value).text?.contains("Li") == false)
    }

    @Test(arguments: [
        ["4", "4.0", "0.4e1", "400E-2"], ["-1200", "-1.2e+3"], ["0.05", "5e-2", "0.050"],
        ["0", "-0.0"], ["10.5", "10.50"], ["9007199254740993", "9007199254740993.0"], ["1e999"],
    ])
    func `equal numbers get one pseudonym`(spellings: [String]) throws {
        var pseudonyms = Pseudonyms(for: ["id"]) { $0.text ?? "" }
        for number in spellings {
            let value = try pseudonyms.replacingFields(of: Bytes("{\"id\":\(number)}"))
            #expect(value.text == "{\"id\":\"\(spellings[0])\"}")
        }
    }

    @Test(arguments: ["id=4711", "", #"["id=4711"]"#, #""{\"id\":4711}""#, #"{"id":1,"id":2}"#])
    func `a value that could hide a field is refused`(value: String) {
        var pseudonyms = Pseudonyms(for: ["id"]) { _ in "" }
        #expect(throws: JSONError.self) { try pseudonyms.replacingFields(of: Bytes(value)) }
    }
}
