import TenonNode
import Testing

@testable import TenonServer

@Suite struct BalanceSettingTests {
    private func rate(at host: String, given: String? = nil) async throws(SettingError) -> Int {
        var flags = [
            "name": "n1", "data": "/nowhere", "listen": "\(host):1", "cluster": "n1=\(host):1",
        ]
        flags["balance-above"] = given
        let settings = try await ServeSettings.load(flags: flags, file: nil)
        return settings.nodeConfiguration.balanceAboveRate
    }

    @Test func `nodes on one machine balance their load as deployed nodes do`() async throws {
        #expect(try await rate(at: "192.0.2.1") == 2_500)
        #expect(try await rate(at: "192.0.2.1", given: "0") == 0)
        #expect(try await rate(at: "127.0.0.1") == 2_500)
        #expect(try await rate(at: "127.0.0.1", given: "300") == 300)
        await #expect(throws: SettingError.self) { try await rate(at: "127.0.0.1", given: "-1") }
    }
}
