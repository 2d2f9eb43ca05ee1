import TenonCore
import TenonSecurity
import TenonText
import Testing

@testable import TenonServer

@Suite struct ExpiryWarningTests {
    @Test(arguments: ["root", "upper", "lower"])
    func `a node warns of each CA on the path of its certificate`(ending: String) throws {
        func issuer(_ name: String, under parent: TestIssuer?) throws -> TestIssuer {
            try TestIssuer(name, days: name == ending ? 5 : 3_650, under: parent)
        }
        let root = try issuer("root", under: nil)
        let upper = try issuer("upper", under: root)
        let lower = try issuer("lower", under: upper)
        let own = try lower.node(sending: [lower, upper], trusting: [TestIssuer("other"), root])
        #expect(own.expiresAt <= WallTime.now.later(by: .days(5)))
        let warning = try #require(ExpiryWarning.text(for: own, at: .now))
        #expect(warning.contains("\(ending)\" of node/1 expires within 7 days"))
    }

    @Test func `a CA beside the path, or above a trusted CA, causes no warning`() throws {
        let (root, namesake) = (try TestIssuer("root", days: 5), try TestIssuer("servers", days: 5))
        let servers = try TestIssuer("servers", under: root)
        let own = try servers.node(sending: [servers, root], trusting: [namesake, servers])
        #expect(ExpiryWarning.text(for: own, at: .now) == nil)
    }
}
