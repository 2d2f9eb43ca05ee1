import TenonAudit
import TenonAuthority
import TenonCore
import TenonSecurity
import TenonText
import TenonWire
import Testing

/// Neither a reader nor the officer can claim more than the nodes have signed.
@Suite struct DestructionCertificateTests {
    private let authority: TestAuthority
    private static let deed = EncryptionPlan.Deed(KeyspaceID(2), name: "cards", generation: 1_000)

    init() throws { authority = try TestAuthority() }

    /// Returns a certificate for node 1 of the cluster `c`, with the receipt that is described.
    private func file(
        signer: UInt32 = 1, cluster: String = "c", deed: EncryptionPlan.Deed = Self.deed
    ) throws -> [UInt8] {
        var receipt = DestructionReceipt(of: deed, keyIDs: [KeyID(7)])
        receipt.completedAt = WallTime(milliseconds: 2_000)
        let signed = try receipt.signed(in: cluster, as: authority.node(signer))
        var certificate = DestructionCertificate(of: Self.deed, cluster: "c")
        certificate.nodes = [.init(NodeID(1), name: "n1", hasFinished: true, receipt: signed)]
        certificate.mayRemain = ["an export"]
        return try certificate.file(signedBy: authority.client("officer")).bytes
    }

    private func officer(of file: [UInt8], _ trusted: [Certificate]) -> Holder? {
        try? DestructionCertificate.verify(JSONParser.parse(file[...]), trusting: trusted).officer
    }

    @Test func `a changed byte is found`() throws {
        let (file, trusted) = (try file(), try authority.folder.trusted())
        #expect(officer(of: file, trusted) == .client("officer"))
        #expect(officer(of: file, try TestAuthority().client().authorities) == nil)
        // The signatures fill the file after its first 300 bytes.
        for place in file.indices where place < 300 || place % 16 == 0 {
            var changed = file
            changed[place] ^= 1
            #expect(officer(of: changed, trusted) == nil, "byte \(place)")
        }
    }

    @Test func `fields may change their order, but none may be added`() throws {
        let (file, trusted) = (try JSONParser.parse(file()[...]), try authority.folder.trusted())
        guard case .object(let fields)? = file["certificate"], let signature = file["signature"]
        else {
            throw SecurityError("no certificate")
        }
        func isValid(_ fields: [JSON.Member], beside others: [JSON.Member] = []) -> Bool {
            let parts = [
                JSON.Member("signature", signature), JSON.Member("certificate", .object(fields)),
            ]
            return officer(of: JSON.object(parts + others).bytes, trusted) != nil
        }
        let note = [JSON.Member("note", "no copy remains")]
        #expect(isValid(fields.reversed()))
        #expect(!isValid(fields + note) && !isValid(fields, beside: note))
    }

    @Test func `a receipt counts only for its node, its cluster and its keyspace`() throws {
        let other = EncryptionPlan.Deed(KeyspaceID(3), name: "cards", generation: 1_000)
        for forged in try [file(signer: 2), file(cluster: "d"), file(deed: other)] {
            #expect(officer(of: forged, try authority.folder.trusted()) == nil)
        }
    }
}
