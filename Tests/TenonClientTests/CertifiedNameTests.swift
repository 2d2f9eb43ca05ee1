import Foundation
import TenonAuthority
import TenonClient
import TenonCore
import TenonSecurity
import TenonTestTraits
import TenonWire
import Testing

@Suite(.waits) struct CertifiedNameTests {
    @Test func `a client has the name in its certificate, unless it has a token`() async throws {
        let authority = Authority(NSTemporaryDirectory() + "tenon-certs-\(UUID())")
        defer { try? FileManager.default.removeItem(atPath: authority.path) }
        try authority.create()
        var configuration = TenonClient.Configuration()
        configuration.certificates = try authority.folder(named: AccessRules.firstPrincipal)
        for token in [Secret.empty, Secret("token")] {
            configuration.token = token
            // The client makes no call, so it never connects.
            let client = try TenonClient(
                endpoints: [Endpoint("127.0.0.1:1")], configuration: configuration)
            #expect(client.certifiedName == (token == .empty ? AccessRules.firstPrincipal : nil))
            await client.shutdown()
        }
    }
}
