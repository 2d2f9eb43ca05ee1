import Foundation
import TenonAuthority
import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonSecurity

@Suite struct CertificateFileTests {
    private let authority: TestAuthority
    private let folder: CertificateFolder

    init() throws {
        authority = try TestAuthority()
        folder = CertificateFolder(authority.folder.path + "/n1", of: .node)
        try folder.save(authority.node())
    }

    @Test(arguments: ["node.pem", "node.key", "ca.pem"])
    func `files are parsed again only after a change`(name: String) throws {
        let first = try folder.load()
        #expect(try folder.load(reusing: first).context === first.context)
        try PrivateFile(name, in: folder.path).write(Bytes("damaged"))
        #expect(throws: SecurityError.self) { try folder.load(reusing: first) }
    }

    @Test func `a certificate keeps its name, its hosts and its time of issue`() throws {
        let (time, hosts) = (WallTime.now, ["db1.example", "10.0.0.1", "::1"])
        let certificate = try authority.folder.newCredentials(
            for: .node(NodeID(4)), hosts: hosts, at: time
        ).certificate
        #expect(
            certificate.holder == .node(NodeID(4)) && certificate.hosts == hosts
                && certificate.issuedAt == time)
        #expect(throws: SecurityError.self) {
            try authority.folder.newCredentials(
                for: .node(NodeID(4)), hosts: ["a,URI:spiffe://tenon/x/client/admin"])
        }
    }

    @Test(arguments: [
        "node/0", "node/04", "node/+4", "node/4/", "client/", "client/a b", "admin", "client/a/b",
    ])
    func `an ambiguous name is no holder`(_ text: String) { #expect(Holder(text) == nil) }

    @Test(arguments: ["node.pem", "node.key", "ca.pem"])
    func `a file is private, and a half-written file is named`(_ name: String) throws {
        let file = PrivateFile(name, in: folder.path)
        #expect(
            try FileManager.default.attributesOfItem(atPath: file.path)[.posixPermissions] as? Int
                == 0o600)
        let whole = try file.read()
        for count in stride(from: 0, to: whole.count - 1, by: 23) {
            try file.write(whole[0..<count])
            let error = #expect(throws: SecurityError.self) { try folder.load() }
            #expect(error?.description.contains(name) == true)
        }
    }

    @Test func `an interrupted renewal leaves a matching pair`() throws {
        let (old, new) = (try folder.load(), try authority.node())
        try PrivateFile("node.key.next", in: folder.path).write(new.key.pem().revealed)
        #expect(try folder.load().equals(old))
        try PrivateFile("node.pem", in: folder.path).write(new.chain.pem())
        #expect(try folder.load().equals(new))
    }

    @Test func `a join token is read whole or not at all, and never printed`() throws {
        let line = try JoinToken(endpoints: ["[::1]:7501"], credentials: folder.load()).line()
        #expect(try JoinToken(line: line).credentials.equals(folder.load()))
        let saved = Secret(Bytes([0xEF, 0xBB, 0xBF] + line.revealed.array + [0x0D, 0x0A]))
        #expect(try JoinToken(line: saved).credentials.equals(folder.load()))
        #expect(
            (0..<line.revealed.count).allSatisfy {
                (try? JoinToken(line: Secret(line.revealed[0..<$0]))) == nil
            })
        #expect("\(line) \([line])" == "<secret> [<secret>]")
    }

    @Test func `no certificate of a joined file is skipped in silence`() throws {
        let pem = try #require(folder.load().authorities.pem().text)
        let damaged = [
            "  " + pem, "\n\u{FEFF}" + pem, pem.replacing("\n", with: "\r"),
            pem.map { "\($0)\0" }.joined(),
        ]
        for second in damaged {
            let error = #expect(throws: SecurityError.self) {
                try [Certificate](pem: Bytes(pem + second))
            }
            #expect(error?.description.contains("only 1 of its 2") == true)
        }
        let remarks = "# " + pem.replacing("\n", with: "\n# ") + "\nsubject=CN=Zürich\n"
        let windows = pem.replacing("\n", with: "\r\n")
        #expect(try [Certificate](pem: Bytes("\u{FEFF}" + pem + remarks + windows)).count == 2)
    }

    @Test func `an indented list of revoked certificates is named`() throws {
        let file = PrivateFile("crl.pem", in: folder.path)
        try file.write("  -----BEGIN X509 CRL-----\n  AAAA\n  -----END X509 CRL-----\n")
        let error = #expect(throws: SecurityError.self) { try RevocationLists(file) }
        #expect(error?.description.contains("crl.pem: only 0 of its 1") == true)
    }

    /// Source: RFC 4231, test case 2.
    @Test func `each digest of a key is an HMAC of its own`() throws {
        let keyed = try KeyedDigest(secret: Secret("Jefe"))
        for _ in 0..<2 {
            let digest = try keyed.digest(of: "what do ya want for nothing?", count: 16)
            #expect(digest.hexadecimalText == "5bdcc146bf60754e6a042426089575c7")
        }
    }
}
