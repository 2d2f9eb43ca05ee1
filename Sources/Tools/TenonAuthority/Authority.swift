import FoundationEssentials
package import TenonCore
package import TenonSecurity
import TenonText
package import TenonWire

/// The folder of a certificate authority (CA). All calls block.
///
///     ca.pem          the CA that issues certificates; during a rotation, the old CA follows
///     ca.key          its private key
///     next-ca.key     the key of a new CA, until every node trusts that CA
///     next-ca.pem     the certificate of this new CA
///     bridge.pem      the new CA, signed by the old CA, for clients that trust only the old CA
///     former-ca.pem   earlier CAs, for old records of the audit log
///     issued/         the newest certificate of each name
///     NAME/           the files for one client or one node
package struct Authority: Sendable {
    /// The lifetime of a CA. Certificates of nodes end with their CA.
    package static let lifetime = TimeSpan.days(3_652)
    /// The default lifetime of a client's certificate.
    package static let clientLifetime = TimeSpan.days(365)
    private static let issuedName = "issued"

    package let path: String

    package init(_ path: String) { self.path = path }

    package var exists: Bool { file("ca.key").exists }

    private func file(_ name: String) -> PrivateFile { PrivateFile(name, in: path) }

    /// Creates a CA, and the client `admin`.
    ///
    /// - Parameter lost: the CAs that a cluster trusts, and whose keys are lost. The new CA then has
    ///   their domain, and begins within a rotation that has no bridge. Empty for a new cluster.
    package func create(succeeding lost: [Certificate] = [], at time: WallTime = .now)
        throws(SecurityError)
    {
        guard !exists else {
            throw SecurityError("\(path) has a CA already: see `tenon cert ca rotate`")
        }
        guard
            lost.allSatisfy({ $0.holder == nil && $0.domain != nil && $0.domain == lost[0].domain })
        else { throw SecurityError("the lost CA is no CA of one cluster: give a node's ca.pem") }
        let key = try PrivateKey()
        let draft = Authority.draft(
            of: key, domain: lost.first?.domain ?? Bytes.random(count: 8).hexadecimalText, at: time)
        try file("ca.pem").write(([draft.signed(with: key, of: nil)] + lost).pem())
        try file("ca.key").write(key.pem().revealed)
        try issueFolder(
            for: .client(AccessRules.firstPrincipal), in: folder(named: AccessRules.firstPrincipal),
            at: time)
    }

    private static func draft(of key: PrivateKey, domain: String, at time: WallTime)
        -> CertificateDraft
    {
        CertificateDraft(
            .authority("Tenon CA " + Bytes.random(count: 4).hexadecimalText), domain: domain,
            key: key.publicKey, issuedAt: time, expiresAt: time.later(by: lifetime))
    }

    /// Returns the issuing CA, and during a rotation also the old CA.
    package func trusted() throws(SecurityError) -> [Certificate] {
        guard exists else {
            throw SecurityError(
                "\(path) has no ca.key: give --ca DIR. If the CA is lost, see `tenon cert ca create "
                    + "--help`")
        }
        return try file("ca.pem").certificates()
    }

    /// Returns the issuing CA with its key. After an interrupted ``promoteNext()``, this is still
    /// the file of the next key.
    private func signer() throws(SecurityError) -> (
        certificate: Certificate, key: PrivateKey, domain: String
    ) {
        let certificate = try trusted()[0]
        for file in [file("ca.key"), file("next-ca.key")] where file.exists {
            let key = try file.key()
            if try certificate.publicKey().belongs(to: key), let domain = certificate.domain {
                return (certificate, key, domain)
            }
        }
        throw SecurityError(
            "ca.key and ca.pem in \(path) do not belong together: restore the folder")
    }

    // MARK: Issuing

    /// Returns the usual place for the files of a node or a client.
    package func folder(named name: String) throws(SecurityError) -> String {
        guard Limits.isName(name.filter { $0 != "." }), name != Authority.issuedName else {
            throw SecurityError("\"\(name)\" cannot name a folder: use letters, digits, - and _")
        }
        return path + "/" + name
    }

    /// Signs a key, and returns the chain for its holder.
    ///
    /// - Parameter lifetime: nil for the default. No certificate outlasts its CA.
    package func issue(
        to holder: Holder, key: PublicKey, hosts: [String] = [], lifetime: TimeSpan? = nil,
        at time: WallTime = .now
    ) throws(SecurityError) -> [Certificate] {
        let (authority, signer, domain) = try signer()
        if let problem = authority.problem(at: time) {
            throw SecurityError("the CA cannot issue: \(problem)")
        }
        let usual = if case .node = holder { Authority.lifetime } else { Authority.clientLifetime }
        let draft = CertificateDraft(
            .holder(holder, hosts: hosts), domain: domain, key: key, issuedAt: time,
            expiresAt: min(authority.expiresAt, time.later(by: lifetime ?? usual)))
        let certificate = try draft.signed(with: signer, of: authority)
        // Nobody keeps this certificate, so no rotation of the CA has to renew it.
        if holder == .client(BreakGlass.principal) { return [certificate] }
        try record(of: holder).write([certificate].pem())
        guard case .node = holder, try trusted().count > 1 else { return [certificate] }
        return try [certificate] + bridge()
    }

    /// Returns the new CA of a rotation, signed by the old CA; nothing if the old CA was lost.
    func bridge() throws(SecurityError) -> [Certificate] {
        file("bridge.pem").exists ? try file("bridge.pem").certificates() : []
    }

    /// Returns a new key with its certificate.
    package func newCredentials(
        for holder: Holder, hosts: [String] = [], lifetime: TimeSpan? = nil,
        at time: WallTime = .now
    ) throws(SecurityError) -> Credentials {
        let key = try PrivateKey()
        return try Credentials(
            chain: issue(
                to: holder, key: key.publicKey, hosts: hosts, lifetime: lifetime, at: time),
            key: key, authorities: trusted())
    }

    /// Writes a new key and its certificate into a folder.
    @discardableResult
    package func issueFolder(
        for holder: Holder, in path: String, hosts: [String] = [], lifetime: TimeSpan? = nil,
        at time: WallTime = .now
    ) throws(SecurityError) -> Certificate {
        guard holder != .client(BreakGlass.principal) else {
            throw SecurityError("this name overrides the two-person rule: choose another name")
        }
        let (kind, other): (CertificateFolder.Kind, CertificateFolder.Kind) =
            if case .node = holder { (.node, .client) } else { (.client, .node) }
        guard !CertificateFolder(path, of: other).exists else {
            throw SecurityError("\(path) has the files of a \(other): choose another name")
        }
        let folder = CertificateFolder(path, of: kind)
        let credentials = try newCredentials(
            for: holder, hosts: hosts, lifetime: lifetime, at: time)
        if kind == .client { try copyFormerAuthorities(to: folder) }
        try folder.save(credentials)
        return credentials.certificate
    }

    private func copyFormerAuthorities(to folder: CertificateFolder) throws(SecurityError) {
        if file("former-ca.pem").exists {
            try folder.formerAuthoritiesFile.write(file("former-ca.pem").read())
        }
    }

    private func record(of holder: Holder) -> PrivateFile {
        PrivateFile(
            String("\(holder).pem".map { $0 == "/" ? "-" : $0 }),
            in: path + "/" + Authority.issuedName)
    }

    /// Returns the newest certificate of each name.
    package func issued() throws(SecurityError) -> [Certificate] {
        let folder = path + "/" + Authority.issuedName
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: folder) else {
            throw SecurityError("\(folder) cannot be read")
        }
        return try names.filter { $0.hasSuffix(".pem") }.sorted().map {
            name throws(SecurityError) in try PrivateFile(name, in: folder).certificates()[0]
        }
    }

    // MARK: Rotation

    /// Creates the next CA, unless a rotation is under way. Returns the new and the old CA.
    func prepareNext() throws(SecurityError) -> [Certificate] {
        let current = try trusted()
        guard current.count == 1 else { return current }
        if !file("next-ca.key").exists {
            let (old, signer, domain) = try signer()
            let key = try PrivateKey()
            let draft = Authority.draft(of: key, domain: domain, at: .now)
            try file("next-ca.pem").write([draft.signed(with: key, of: nil)].pem())
            try file("bridge.pem").write([draft.signed(with: signer, of: old)].pem())
            try file("next-ca.key").write(key.pem().revealed)
        }
        return try file("next-ca.pem").certificates() + current
    }

    /// Lets the next CA issue all further certificates, and deletes the key of the old CA.
    func promoteNext() throws(SecurityError) {
        guard file("next-ca.key").exists else { return }
        try file("ca.pem").write(prepareNext().pem())
        try file("ca.key").replace(by: file("next-ca.key"))
        try file("next-ca.pem").remove()
    }

    /// Stops trusting the old CA, also in the folders of clients that lie in this folder.
    func retireOld() throws(SecurityError) {
        let (current, former) = (try trusted(), file("former-ca.pem"))
        let known = former.exists ? try former.certificates() : []
        try former.write((known + current.dropFirst().filter { !known.has($0) }).pem())
        for case .client(let name) in try issued().compactMap(\.holder) {
            let folder = CertificateFolder(path + "/" + name, of: .client)
            guard folder.exists else { continue }
            try copyFormerAuthorities(to: folder)
            try folder.authoritiesFile.write([current[0]].pem())
        }
        try file("ca.pem").write([current[0]].pem())
        try file("bridge.pem").remove()
    }
}
