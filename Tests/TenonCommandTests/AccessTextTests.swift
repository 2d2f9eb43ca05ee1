import TenonCore
import TenonText
import TenonWire
import Testing

@testable import tenon

@Suite struct AccessTextTests {
    @Test func `the advice to repeat a removal names the option that it needs`() {
        #expect(AccessChangeOptions.remedy(hasIfExists: true).hasSuffix(" with --if-exists"))
        #expect(AccessChangeOptions.remedy(hasIfExists: false) == "repeat the command")
    }

    @Test(arguments: ["accounts read", "accounts:sh/ read,write", "*:a:b%20%25%ff scan,export"])
    func `a rule prints as it was written`(_ text: String) throws {
        #expect(try AccessRule(text: text).text == text)
    }

    @Test func `a JSON array in a rule is a tuple`() throws {
        let rule = try AccessRule(text: #"accounts:["sum", "a  b"] read"#)
        #expect(rule.prefix == "\u{2}sum\0\u{2}a  b\0")
        #expect(try AccessRule(text: "accounts:%5b1] read").text == "accounts:%5b1] read")
    }

    @Test(arguments: [
        "", "accounts", "accounts:a b read", "accounts:%f read", "accounts:%+1 read",
        "accounts read,", "accounts all",
    ])
    func `a doubtful rule is refused`(_ text: String) {
        #expect(throws: (any Error).self) { try AccessRule(text: text) }
    }

    @Test func `an end date includes its day`() {
        let texts = ["2027-06-30", "2027-06-30T12:00:00Z", "2027-02-30", "30.6.2027"]
        #expect(
            texts.map { WallTime(endDate: $0)?.secondsText } == [
                "2027-07-01T00:00:00Z", "2027-06-30T12:00:00Z", nil, nil,
            ])
    }

    @Test func `a test names the rule that decides`() throws {
        var rule = try AccessRule(text: "accounts:sh/ read")
        (rule.keyspace, rule.until) = (.default, WallTime(milliseconds: 5_000))
        var rules = AccessRules.founding
        rules.roles = [AccessRole(name: "clearing", rules: [rule])]
        rules.grants = [Grant(principal: "p", role: "clearing", until: .never)]
        func answer(
            _ principal: String = "p", _ key: Bytes = "sh/1", at time: UInt64 = 1, id: UInt32 = 1
        ) throws -> String {
            let report = AccessReport(
                rules: rules, directoryVersion: .zero, time: WallTime(milliseconds: time),
                keyspaces: [.init(id: KeyspaceID(id), name: "accounts")],
                nodesBehind: [], nodesSilent: [], tabletsBehind: [])
            let verdict = try AccessVerdict(report, principal, .read, "accounts", key)
            return "\(verdict.isAllowed): \(verdict.reason)"
        }
        #expect(
            try answer()
                == "true: role clearing allows 'accounts:sh/ read' until 1970-01-01T00:00:05Z")
        #expect(try answer(at: 5_000).hasPrefix("false: role clearing allowed"))
        #expect(try answer(id: 2).hasSuffix("only for a dropped keyspace of this name"))
        #expect(try answer("p", "bj/1") == "false: no rule of clearing allows it")
        #expect(try answer("q") == "false: q has no role")
    }
}
