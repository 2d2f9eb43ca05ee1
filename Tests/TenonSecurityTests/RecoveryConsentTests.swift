import TenonAudit
import TenonCore
import TenonSecurity
import TenonText
import TenonWire
import Testing

/// The approvals of a forced recovery (Rule H2).
@Suite struct RecoveryConsentTests {
    @Test func `only the owner of the CA approves alone, and with a reason`() throws {
        let authority = try TestAuthority()
        var rules = AccessRules.founding
        rules.safeguards.persons = ["admin", "bob"]
        func persons(_ signer: Credentials, _ reason: String?) throws -> [String]? {
            var consent = RecoveryConsent(to: "plan", beginning: .first, at: .now)
            try consent.add(Bytes(consent.approval(by: signer, reason: reason)))
            return try? consent.persons(by: rules) { try authority.node() }
        }
        let owner = try authority.client(BreakGlass.principal)
        #expect(try persons(owner, "fire") == ["tenon-break-glass: fire"])
        for reason in [nil, " ", "a\nb"] { #expect(try persons(owner, reason) == nil) }
        #expect(try persons(authority.client("admin"), "fire") == nil)
        #expect(try persons(TestAuthority().client(BreakGlass.principal), "fire") == nil)
    }

    @Test func `only fresh approvals of this plan by two trusted persons count`() throws {
        let authority = try TestAuthority()
        let (node, alice, bob) = try (
            authority.node(), authority.client("alice"), authority.client("bob")
        )
        var rules = AccessRules.founding
        rules.safeguards.persons = ["alice", "bob"]
        rules.grants += ["alice", "bob"].map {
            Grant(principal: $0, role: "operator", until: .never)
        }
        func approval(_ person: Credentials, of plan: String = "plan", at time: WallTime = .now)
            throws -> Bytes
        {
            Bytes(try RecoveryConsent(to: plan, beginning: .first, at: time).approval(by: person))
        }
        func suffices(_ second: Bytes) throws -> Bool {
            var consent = RecoveryConsent(to: "plan", beginning: .first, at: .now)
            for file in [try approval(alice), second] { try consent.add(file) }
            return (try? RecoveryConsent(decoding: consent.encoded()).persons(by: rules) { node })
                != nil
        }
        #expect(try suffices(approval(bob)))
        var wrapped = try approval(bob).array
        wrapped.insert(contentsOf: "\r\n".utf8, at: 76)
        #expect(try suffices(Bytes(wrapped)))
        var changed = try #require(approval(bob).text.flatMap(Base64.decode)).array
        changed[changed.count - 1] ^= 1
        let wrong: [Bytes] = try [
            approval(alice), approval(authority.client("admin")),
            approval(TestAuthority().client("bob")),
            approval(bob, of: "plan 2"), approval(bob, at: WallTime(milliseconds: 1)),
            Bytes(Base64.encode(Bytes(changed))),
        ]
        #expect(try wrong.indices.filter { try suffices(wrong[$0]) } == [])
        rules.revocations = [Revocation(.client("bob"), issuedThrough: .never)]
        #expect(try !suffices(approval(bob)))
    }
}
