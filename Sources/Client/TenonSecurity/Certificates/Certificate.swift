import COpenSSL
import Glibc
package import TenonCore
import TenonText
package import TenonWire

/// An X.509 certificate, with the fields that Tenon uses.
///
/// The name is a single URI: `spiffe://tenon/DOMAIN/node/4` or `spiffe://tenon/DOMAIN/client/NAME`.
/// An authority has the URI `spiffe://tenon/DOMAIN`. Host names and addresses prove nothing.
package struct Certificate: Sendable {
    /// The beginning of all names.
    package static let namePrefix = "spiffe://tenon/"

    package let object: OpenSSLObject
    /// The certificate in DER.
    package let bytes: Bytes
    package let serial: SerialNumber
    package let validFrom: WallTime
    package let expiresAt: WallTime
    /// The distinguished names of the certificate and of its authority.
    package let subject: String
    package let issuer: String
    /// The DOMAIN of the URI; nil without a URI of Tenon.
    package private(set) var domain: String?
    /// The node or client of the URI; nil for any other certificate.
    package private(set) var holder: Holder?
    /// Host names and IP addresses, for browsers.
    package private(set) var hosts: [String] = []

    /// Takes ownership of a certificate of OpenSSL.
    init(_ object: OpenSSLObject) throws(SecurityError) {
        self.object = object
        bytes = Bytes(try unsafe object.written(by: i2d_X509_bio))
        serial = SerialNumber(
            bytes: Bytes(unsafe object.with { unsafe Self.bytes(of: X509_get0_serialNumber($0)) }))
        guard let from = unsafe object.with({ unsafe Self.time(X509_get0_notBefore($0)) }),
            let until = unsafe object.with({ unsafe Self.time(X509_get0_notAfter($0)) })
        else { throw SecurityError(openSSL: "the dates of a certificate cannot be read") }
        (validFrom, expiresAt) = (from, until)
        subject = unsafe object.with { unsafe Self.text(of: X509_get_subject_name($0)) }
        issuer = unsafe object.with { unsafe Self.text(of: X509_get_issuer_name($0)) }
        readNames()
    }

    /// Reads a certificate in DER.
    package init(bytes: Bytes) throws(SecurityError) {
        let read = try unsafe OpenSSLObject.buffer(bytes.array).with {
            unsafe d2i_X509_bio($0, nil)
        }
        try self.init(unsafe OpenSSLObject(read, free: X509_free, else: "it is no certificate"))
    }

    /// The time to which revocations refer. For a certificate of another PKI, this is the start of
    /// its validity.
    package var issuedAt: WallTime {
        serial.issueTime(ofCertificateValidFrom: validFrom) ?? validFrom
    }

    package func publicKey() throws(SecurityError) -> PublicKey {
        PublicKey(
            object: try unsafe OpenSSLObject(
                object.with(X509_get_pubkey), free: EVP_PKEY_free,
                else: "the key of a certificate cannot be read"))
    }

    /// Whether `signer` has issued this certificate, to approve the key of `authority` as a CA.
    package func isBridge(from signer: Certificate, to authority: Certificate) -> Bool {
        defer { ERR_clear_error() }
        return unsafe object.with(X509_check_ca) == 1
            && object.with(signer.object) { unsafe X509_verify($0, X509_get0_pubkey($1)) } == 1
            && object.with(authority.object) {
                unsafe EVP_PKEY_eq(X509_get0_pubkey($0), X509_get0_pubkey($1))
            } == 1
    }

    /// Returns the reason why the certificate is not valid at `time`; nil if it is valid.
    package func problem(at time: WallTime) -> String? {
        let clock = "this machine's clock says \(time.secondsText)"
        if time >= expiresAt {
            return
                "the certificate expired on \(expiresAt.secondsText), \(clock): "
                + (holder?.remedyAfterExpiry ?? "get a new one from its issuer")
        }
        return time < validFrom
            ? "the certificate is not valid before \(validFrom.secondsText), \(clock): set "
                + "the clock"
            : nil
    }

    // MARK: Fields

    private mutating func readNames() {
        let names = unsafe object.with(Self.alternativeNames)
        hosts = names.compactMap { kind, bytes in
            kind == GEN_DNS
                ? Bytes(bytes).text : kind == GEN_IPADD ? Self.text(ofAddress: bytes) : nil
        }
        let uris = names.filter { $0.kind == GEN_URI }
        guard uris.count == 1, let uri = Bytes(uris[0].bytes).text, uri.hasPrefix(Self.namePrefix)
        else { return }
        let parts = uri.dropFirst(Self.namePrefix.count).split(
            separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard Limits.isName(String(parts[0])) else { return }
        domain = String(parts[0])
        holder = parts.count == 2 ? Holder(parts[1]) : nil
    }

    static func alternativeNames(_ certificate: OpaquePointer) -> [(
        kind: Int32, bytes: [UInt8]
    )] {
        guard
            let list = unsafe OpaquePointer(
                X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil))
        else { return [] }
        defer { unsafe GENERAL_NAMES_free(list) }
        return unsafe (0..<OPENSSL_sk_num(list)).compactMap { place in
            var kind: Int32 = 0
            let value = unsafe GENERAL_NAME_get0_value(
                OPENSSL_sk_value(list, place).assumingMemoryBound(to: GENERAL_NAME.self), &kind)
            // The value is a string only for these kinds.
            guard [GEN_URI, GEN_DNS, GEN_IPADD].contains(kind) else { return nil }
            return unsafe (kind, bytes(of: value?.assumingMemoryBound(to: ASN1_STRING.self)))
        }
    }

    private static func bytes(of string: UnsafePointer<ASN1_STRING>?) -> [UInt8] {
        guard let string = unsafe string else { return [] }
        return unsafe Array(
            UnsafeBufferPointer(
                start: ASN1_STRING_get0_data(string), count: Int(ASN1_STRING_length(string))))
    }

    private static func time(_ time: UnsafePointer<ASN1_TIME>?) -> WallTime? {
        var parts = unsafe tm()
        guard unsafe time != nil && ASN1_TIME_to_tm(time, &parts) == 1 else { return nil }
        return WallTime(milliseconds: UInt64(max(0, unsafe timegm(&parts))) * 1_000)
    }

    private static func text(of name: OpaquePointer?) -> String {
        text { unsafe X509_NAME_oneline(name, $0, Int32($1)) != nil }.map { String($0.dropFirst()) }
            ?? ""
    }

    private static func text(ofAddress bytes: [UInt8]) -> String? {
        guard bytes.count == 4 || bytes.count == 16 else { return nil }
        return text {
            unsafe inet_ntop(bytes.count == 4 ? AF_INET : AF_INET6, bytes, $0, socklen_t($1)) != nil
        }
    }

    /// Returns the C string that `write` puts into a buffer of the given size; nil if `write`
    /// fails.
    @safe private static func text(_ write: (UnsafeMutablePointer<CChar>, Int) -> Bool) -> String? {
        let size = 256
        var buffer = [CChar](repeating: 0, count: size)
        guard unsafe write(&buffer, size) else { return nil }
        return String(
            decoding: buffer.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self
        )
    }
}

extension [Certificate] {
    /// Returns the root CAs of a list that a client has sent.
    ///
    /// Each new root needs a bridge from a trusted CA in the same list. So the thief of a client's
    /// key cannot add a CA, which would outlast the revocation of that key.
    package func approvedRoots(by trusted: [Certificate]) throws(SecurityError) -> [Certificate] {
        let roots = filter { $0.subject == $0.issuer }
        for root in roots where !trusted.has(root) {
            guard
                contains(where: { bridge in trusted.contains { bridge.isBridge(from: $0, to: root) }
                })
            else {
                throw SecurityError("no trusted CA has signed the new CA: see tenon cert ca rotate")
            }
        }
        return roots
    }
}

extension Holder {
    /// The way to a new certificate. `tenon cert renew` needs a connection, so it comes too late.
    package var remedyAfterExpiry: String {
        switch self {
        case .node(let node):
            "run `tenon cert node --number \(node)`, and copy the files to the node"
        case .client(let name): "run `tenon cert client \(name)`, and copy the files to the client"
        }
    }
}
