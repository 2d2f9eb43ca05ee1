import Foundation
import TenonTestTraits
import Testing

@Suite(
    "Scripts through tenon pipe", .serialized, .clusterSlot, .hangLimit,
    .needs(.releaseProgram)
)
struct PipeTests {
    @Test func `a line above the limit is answered and skipped`() async throws {
        try await TestCluster.with { cluster in
            let put = #"{"id":1,"op":"put","key":"a","value":"1"}"#
            let long = String(repeating: "x", count: 65 << 20)
            let result = try await cluster.pipe("\(long)\(put)\n\(put)\n")
            let answers = result.output.split(separator: "\n")
            #expect(result.exitCode == 0 && answers.count == 2, "\(result.errors)")
            #expect(answers.contains { $0.contains(#""error":"tooLarge""#) })
            #expect(answers.contains { $0.hasPrefix(#"{"id":1,"ok":true"#) })
        }
    }

    @Test("Requests are answered by id, a malformed line is answered and skipped")
    func conversation() async throws {
        try await TestCluster.with { cluster in
            let input = """
                {"id":1,"op":"put","key":"a","value":"1"}
                {"id":"two","op":"get","key":"a","wait":true}
                this is no JSON
                {"id":[3],"op":"put","key":"a","value":"2","if":{"absent":true},"wait":true}
                {"id":4,"op":"txn","if":[{"key":"a","value":"1"}],"then":[{"op":"put","key":"b","value":"x"}],"wait":true}
                {"id":5,"op":"scan","prefix":"","wait":true}

                """
            let result = try await cluster.pipe(input)
            #expect(result.exitCode == 0, "\(result.errors)")
            let answers = try result.output.split(separator: "\n").map { line in
                try #require(
                    try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any])
            }
            func answer(_ id: String) -> [String: Any]? {
                answers.first { "\($0["id"] ?? "")" == id }
            }
            #expect(answer("1")?["ok"] as? Bool == true)
            #expect(answer("two")?["value"] as? String == "1")
            #expect((answer("two")?["at"] as? [String: Any])?["version"] is String)
            #expect(answers.contains { $0["error"] as? String == "conditionFailed" })
            #expect(answers.contains { $0["error"] as? String == "invalid" })
            #expect(answer("4")?["succeeded"] as? Bool == true)
            #expect((answer("5")?["items"] as? [Any])?.count == 2)
        }
    }
}
