import TenonAuthority
import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// A root or an intermediate CA in memory.
struct TestIssuer {
    let certificate: Certificate
    private let key: PrivateKey

    init(_ name: String, days: Int = 3_650, under parent: TestIssuer? = nil) throws {
        key = try PrivateKey()
        certificate = try Self.draft(.authority(name), key, days: days)
            .signed(with: parent?.key ?? key, of: parent?.certificate)
    }

    /// Returns the credentials of node 1 for a year.
    func node(sending chain: [TestIssuer] = [], trusting trusted: [TestIssuer]) throws
        -> Credentials
    {
        let own = try PrivateKey()
        let leaf = try Self.draft(.holder(.node(NodeID(1)), hosts: []), own, days: 365)
            .signed(with: key, of: certificate)
        return try Credentials(
            chain: [leaf] + chain.map(\.certificate), key: own,
            authorities: trusted.map(\.certificate))
    }

    private static func draft(_ subject: CertificateDraft.Subject, _ key: PrivateKey, days: Int)
        -> CertificateDraft
    {
        CertificateDraft(
            subject, domain: "bank", key: key.publicKey, issuedAt: .now,
            expiresAt: WallTime.now.later(by: .days(days)))
    }
}
