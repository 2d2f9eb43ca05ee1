import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

@Suite struct RoleOrderTests {
    private static func role(_ verbs: [Verb]) -> AccessRole {
        AccessRole(
            name: "clerk",
            rules: [AccessRule(keyspaceName: AccessRule.everyKeyspace, prefix: "", verbs: verbs)])
    }

    @Test func `only an existing role is replaced, and only on request`() throws {
        var records = DirectoryRecords()
        func define(_ verbs: [Verb], isReplacing: Bool) throws {
            let order = AccessOrder.defineRole(Self.role(verbs), isReplacing: isReplacing)
            records.take(try records.state.change(for: .access(order)))
        }
        #expect(throws: Refusal.self) { try define([.read], isReplacing: true) }
        try define([.read, .write], isReplacing: false)
        #expect(throws: Refusal.self) { try define([.read], isReplacing: false) }
        try define([.read], isReplacing: true)
        #expect(try records.state.rules.roles == [Self.role([.read])])
    }
}
