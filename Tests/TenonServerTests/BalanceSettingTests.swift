import TenonNode
import TenonNodeSettings
import Testing

@testable import TenonServer

@Suite struct BalanceSettingTests {
    private func rate(at host: String, given: String? = nil) throws(SettingError) -> Int {
        var flags = [
            "name": "n1", "data": "/nowhere", "listen": "\(host):1", "cluster": "n1=\(host):1",
        ]
        flags["balance-above"] = given
        let settings = try ServeSettings.load(flags: flags, file: nil)
        return settings.nodeConfiguration.balanceAboveRate
    }

    @Test func `nodes on one machine balance their load as deployed nodes do`() throws {
        #expect(try rate(at: "192.0.2.1") == 2_500)
        #expect(try rate(at: "192.0.2.1", given: "0") == 0)
        #expect(try rate(at: "127.0.0.1") == 2_500)
        #expect(try rate(at: "127.0.0.1", given: "300") == 300)
        #expect(throws: SettingError.self) { try rate(at: "127.0.0.1", given: "-1") }
    }
}
