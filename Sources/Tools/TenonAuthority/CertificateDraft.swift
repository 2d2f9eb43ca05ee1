import COpenSSL
package import TenonCore
package import TenonSecurity
package import TenonWire

/// The content of a certificate that is not signed yet.
package struct CertificateDraft {
    /// The owner of the certificate's key.
    package enum Subject {
        /// An authority with this common name.
        case authority(String)
        case holder(Holder, hosts: [String])
    }

    /// The longest common name that X.509 allows, in characters.
    private static let commonNameMax = 64

    private let subject: Subject
    private let domain: String
    private let key: PublicKey
    private let issuedAt: WallTime
    private let expiresAt: WallTime

    package init(
        _ subject: Subject, domain: String, key: PublicKey, issuedAt: WallTime, expiresAt: WallTime
    ) {
        self.subject = subject
        self.domain = domain
        self.key = key
        self.issuedAt = issuedAt
        self.expiresAt = expiresAt
    }

    /// Signs the certificate.
    ///
    /// - Parameter issuer: the certificate of `signer`; nil for a root, which signs itself.
    package func signed(with signer: PrivateKey, of issuer: Certificate?) throws(SecurityError)
        -> Certificate
    {
        let new = try unsafe OpenSSLObject(X509_new(), free: X509_free)
        let issuer = issuer?.object ?? new
        try require(unsafe new.with(key.object, fill))
        try require(
            unsafe new.with(issuer) { unsafe X509_set_issuer_name($0, X509_get_subject_name($1)) }
                == 1)
        for (kind, value) in try extensions() {
            try require(
                unsafe new.with(issuer) { unsafe Self.add(kind, value, to: $0, issuer: $1) },
                else: "a certificate cannot contain \(value)")
        }
        try require(unsafe new.with(signer.object) { unsafe X509_sign($0, $1, EVP_sha256()) } > 0)
        // OpenSSL has cached properties of the unfinished certificate, so the result is read anew.
        return try Certificate(bytes: Bytes(unsafe new.written(by: i2d_X509_bio)))
    }

    private func fill(_ certificate: OpaquePointer, key: OpaquePointer) -> Bool {
        let serial = SerialNumber.new(at: issuedAt).bytes.array
        let (start, end) = (
            Int(issuedAt.milliseconds / 1_000) - SerialNumber.leadSeconds,
            Int(expiresAt.milliseconds / 1_000)
        )
        let results = unsafe [
            X509_set_version(certificate, Int(X509_VERSION_3)), X509_set_pubkey(certificate, key),
            ASN1_STRING_set(X509_get_serialNumber(certificate), serial, Int32(serial.count)),
            X509_NAME_add_entry_by_txt(
                X509_get_subject_name(certificate), "CN", MBSTRING_UTF8, commonName, -1, -1, 0),
        ]
        return unsafe results.allSatisfy { $0 == 1 }
            && ASN1_TIME_set(X509_getm_notBefore(certificate), start) != nil
            && ASN1_TIME_set(X509_getm_notAfter(certificate), end) != nil
    }

    private var commonName: String {
        switch subject {
        case .authority(let name): name
        case .holder(let holder, _): String(holder.description.prefix(Self.commonNameMax))
        }
    }

    /// Returns the extensions in the syntax of x509v3_config(5).
    private func extensions() throws(SecurityError) -> [(kind: Int32, value: String)] {
        let identifiers = [
            (NID_subject_key_identifier, "hash"), (NID_authority_key_identifier, "keyid:always"),
        ]
        let uri = "URI:" + Certificate.namePrefix + domain
        guard case .holder(let holder, let hosts) = subject else {
            return identifiers + [
                (NID_basic_constraints, "critical,CA:TRUE"),
                (NID_key_usage, "critical,keyCertSign"), (NID_subject_alt_name, uri),
            ]
        }
        // A client with hosts is a gateway. Its name still keeps it from acting as a node.
        let uses = holder.isNode || !hosts.isEmpty ? "serverAuth,clientAuth" : "clientAuth"
        let names = try ["\(uri)/\(holder)"] + hosts.map(Self.name(ofHost:))
        return identifiers + [
            (NID_basic_constraints, "critical,CA:FALSE"),
            (NID_key_usage, "critical,digitalSignature"),
            (NID_ext_key_usage, uses), (NID_subject_alt_name, names.joined(separator: ",")),
        ]
    }

    /// Whether a certificate can name `host`, and then stands for no other host.
    static func isSingleHost(_ host: String) -> Bool {
        !host.contains("*") && (try? name(ofHost: host)) != nil
    }

    private static func name(ofHost host: String) throws(SecurityError) -> String {
        // A comma would begin another name.
        guard !host.isEmpty,
            host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-:*".contains($0)) })
        else {
            throw SecurityError("\"\(host)\" is no host name and no IP address")
        }
        let isAddress = host.contains(":") || host.allSatisfy { $0.isNumber || $0 == "." }
        return (isAddress ? "IP:" : "DNS:") + host
    }

    private static func add(
        _ kind: Int32, _ value: String, to certificate: OpaquePointer, issuer: OpaquePointer
    ) -> Bool {
        var context = unsafe X509V3_CTX()
        unsafe X509V3_set_ctx(&context, issuer, certificate, nil, nil, 0)
        guard let made = unsafe X509V3_EXT_nconf_nid(nil, &context, kind, value) else {
            return false
        }
        defer { unsafe X509_EXTENSION_free(made) }
        return unsafe X509_add_ext(certificate, made, -1) == 1
    }
}
