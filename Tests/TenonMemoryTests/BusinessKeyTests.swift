import TenonCore
import TenonMemory
import Testing

@testable import TenonClient

@Suite(.serialized) struct BusinessKeyTests {
    private func pay(_ id: String, in keys: Keyspace, keepsDecline: Bool) async throws {
        try await keys.transaction(once: id, request: 10, keepsDecline: keepsDecline) { tx in
            tx.adjust("alice", by: -10, within: 0 ... .max)
            tx.adjust("zoe", by: 10)
        }
    }

    @Test func `a closure cannot write its own business key`() async throws {
        try await withKeys { keys in
            let error = await failure {
                try await keys.transaction(once: "order", request: 1) { $0.put("order", "mine") }
            }
            #expect(error?.kind == .invalid && error?.failedKey == "order")
            let stored = try await keys.get("order")
            #expect(stored == nil)
        }
    }

    @Test(arguments: [false, true])
    func `only a kept decline outlasts new money`(isKept: Bool) async throws {
        try await withKeys { keys in
            let first = await failure { try await pay("1", in: keys, keepsDecline: isKept) }
            #expect(first?.kind == .conditionFailed && first?.failedKey == "alice")
            try await keys.put("alice", "10")
            if isKept {
                let second = await failure { try await pay("1", in: keys, keepsDecline: false) }
                #expect(second?.failedKey == "alice")
            } else {
                try await pay("1", in: keys, keepsDecline: false)
            }
            #expect(try await keys.get("alice")?.text == (isKept ? "10" : "0"))
        }
    }

    @Test func `a balance with a fraction is no lack of money`() async throws {
        try await withKeys { keys in
            try await keys.put("alice", "100.50")
            let errors = [
                await failure { try await pay("1", in: keys, keepsDecline: true) },
                await failure { try await keys.add(1, to: "alice") },
                await failure {
                    try await keys.apply(then: [.put("b", "x"), .adjust("b", by: 1)])
                },
            ]
            #expect(errors.allSatisfy { $0?.kind == .malformedValue && $0?.failedKey == nil })
            #expect(errors[0]?.message.contains("alice") == true)
            try await keys.put("alice", "10050")
            try await pay("1", in: keys, keepsDecline: true)
            #expect(try await keys.get("zoe")?.text == "10")
        }
    }

    private func isSame(_ first: Bytes, _ second: Bytes) -> Bool {
        let receipt = BusinessRequest(first, under: "k").receipt(result: "1")
        do {
            return try BusinessRequest(second, under: "k").decline(in: receipt) == nil
        } catch {
            return false
        }
    }

    @Test(arguments: [
        (#"{"a":1,"b":"/"}"#, #"{ "b": "\/", "a": 1, "c": null }"#, true),
        ("[100.50,1e2,-0,0.010]", "[100.5,100,0.0,1E-2]", true),
        (
            #""123e4567-e89b-12d3-a456-426614174000""#, #""123E4567-E89B-12D3-A456-426614174000""#,
            true
        ),
        (
            #""123e4567-e89b-12d3-a456-4266141740-1""#, #""123e4567-e89b-12d3-a456-4266141740ff""#,
            false
        ),
        ("[1,2]", "[2,1]", false), ("[null]", "[]", false), ("1", #""1""#, false),
        ("10", "1", false), ("-1.5", "1.5", false), ("0.1", "0.01", false),
        (#""abc""#, #""ABC""#, false), ("1e99999999999", "1e99999999998", false),
    ])
    func `requests are equal in any spelling, and only then`(
        first: String, second: String, areEqual: Bool
    ) {
        #expect(isSame(Bytes(first), Bytes(second)) == areEqual)
        #expect(isSame(Bytes(second), Bytes(first)) == areEqual)
    }

    @Test func `the stored form of a receipt never changes`() {
        let request = BusinessRequest(#"{"b":100.50,"a":[1e2,null],"c":null}"#, under: "k")
        let start = #"{"canonical":"U+DYJwYoaMPnORRg6PAZmes98nHdLNdqQ/stE0L+bXs=","#
        #expect(
            request.receipt(result: "7").text
                == start + #""request":"RDL3WCkJsJRJPWDackwSi7UsoP8/h2A0FPM/oIr2yh4=","result":7}"#)
        // A library without declines would take a receipt with this request's digest for a success.
        #expect(request.receipt(declinedBy: "alice").text == start + #""declined":"YWxpY2U="}"#)
    }
}
