import TenonText
import Testing

@Suite struct JSONFieldsTests {
    private func text(_ fields: JSONFields) throws -> String {
        try JSONText.encode(fields, pretty: false)
    }

    @Test func `a missing value is null, and keeps its field`() throws {
        let leader: String? = nil
        #expect(try text(["leader": leader, "to": nil]) == #"{"leader":null,"to":null}"#)
    }

    @Test func `a 64-bit integer keeps its digits, also inside a part of a node's answer`() throws {
        let part: JSON = ["least": .integer(Int64.min), "most": .integer(UInt64.max)]
        #expect(
            try text(["own": UInt64.max, "part": part])
                == #"{"own":18446744073709551615,"part":"#
                + #"{"least":-9223372036854775808,"most":18446744073709551615}}"#)
    }

    @Test func `a decimal is rounded, and is null if it is not finite`() throws {
        let fields: JSONFields = [
            "a": JSON.decimal(2 / 3, digits: 3), "b": JSON.decimal(.nan, digits: 1),
        ]
        #expect(try text(fields) == #"{"a":0.667,"b":null}"#)
    }

    @Test func `an added field replaces the field of its name`() throws {
        let keyspace: JSONFields = ["name": "a", "tablets": 1]
        #expect(try text(keyspace.adding(["tablets": [7]])) == #"{"name":"a","tablets":[7]}"#)
    }
}
