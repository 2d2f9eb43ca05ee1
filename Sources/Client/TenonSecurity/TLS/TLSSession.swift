import COpenSSL
package import NIOCore
package import TenonCore
import TenonText

/// One end of a TLS connection, without a socket. The owner moves the bytes:
///
///     session.receive(bytes)                          // from the socket
///     if try session.continueHandshake() { … }        // until it returns true
///     let peer = try session.peer()
///     try session.decrypt(bytes, into: &plain) … try session.encrypt(plain, into: &output)
///
/// After each step of the handshake, also a failed one, the owner sends ``takeOutput(into:)``.
///
/// `@unchecked Sendable`: a session has a single owner, but the owner can change between the steps
/// of the handshake, and after it.
package final class TLSSession: @unchecked Sendable {
    package enum Role: Sendable {
        case client
        case server
        /// The server of an HTTP address. Its client need not have a certificate.
        case httpServer
        /// Like ``httpServer``, but it also offers HTTP/2.
        case grpcServer
    }

    /// Stops OpenSSL from freeing its state at the end of the process, while other threads may
    /// still be in a handshake. Must be called before any other use of this module.
    package static func keepLibraryUntilExit() {
        _ = OPENSSL_init_crypto(UInt64(OPENSSL_INIT_NO_ATEXIT), nil)
    }

    /// The first byte of every TLS connection. Source: RFC 8446, section 5.1.
    package static let firstByte: UInt8 = 0x16
    /// The most bytes in a record.
    private static let recordBytesMax = 16 << 10
    /// An upper bound of the bytes that a record adds to its content.
    private static let recordOverhead = 32
    /// The number of records after which a sender changes its key. AES-GCM is safe for 2^24.5
    /// records (RFC 8446, section 5.5), which a busy link sends within an hour.
    private static let recordsPerKeyDefault = 1 << 23

    private let session: OpenSSLObject
    private let pipe = RecordPipe()
    /// Nil in a session whose certificates need not be those of Tenon.
    private let credentials: Credentials?
    /// The time by which the handshake checks certificates.
    private let time: WallTime
    var recordsPerKey = TLSSession.recordsPerKeyDefault
    private var recordsSent = 0
    package private(set) var isEstablished = false

    package convenience init(_ role: Role, _ credentials: Credentials, at time: WallTime)
        throws(SecurityError)
    {
        try self.init(role, credentials, credentials.context, at: time)
    }

    /// Creates the session of a client without a certificate. The handshake fails unless the
    /// server's certificate names `host`.
    package convenience init(toWebServer host: String, _ trust: WebTrust) throws(SecurityError) {
        try self.init(.client, nil, trust.context, at: .now)
        try require(unsafe session.with { unsafe copenssl_expect_host($0, host) } == 1)
    }

    /// Creates the session of a server of gRPC and HTTP.
    package convenience init(serving identity: WebIdentity, needsCertificate: Bool)
        throws(SecurityError)
    {
        try self.init(.grpcServer, nil, identity.context, at: .now)
        guard needsCertificate else { return }
        unsafe session.with {
            unsafe SSL_set_verify($0, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nil)
        }
    }

    private init(
        _ role: Role, _ credentials: Credentials?, _ context: OpenSSLObject, at time: WallTime
    ) throws(SecurityError) {
        (self.credentials, self.time) = (credentials, time)
        session = try unsafe OpenSSLObject(context.with(SSL_new), free: SSL_free)
        try require(
            unsafe session.with { session in
                unsafe X509_VERIFY_PARAM_set_time(
                    SSL_get0_param(session), Int(time.milliseconds / 1_000))
                if role == .client {
                    unsafe SSL_set_connect_state(session)
                } else {
                    unsafe SSL_set_accept_state(session)
                }
                if role == .httpServer, unsafe copenssl_serve_http(session) != 1 { return false }
                if role == .grpcServer, unsafe copenssl_serve_grpc(session) != 1 { return false }
                return unsafe pipe.attach(to: session)
            })
    }

    // MARK: Handshake

    /// Stores bytes from the socket.
    package func receive(_ bytes: ByteBuffer) { pipe.receive(bytes) }

    /// Continues the handshake with the received bytes, which takes up to a millisecond. Returns
    /// whether the handshake is complete.
    package func continueHandshake() throws(SecurityError) -> Bool {
        ERR_clear_error()
        let result = unsafe session.with(SSL_do_handshake)
        isEstablished = result == 1
        guard isEstablished || state(after: result) == SSL_ERROR_WANT_READ else { throw failure() }
        return isEstablished
    }

    /// Returns the other end after a complete handshake.
    ///
    /// - Throws: ``SecurityError`` if the other end has no name in this domain, or another
    ///   protocol.
    package func peer() throws(SecurityError) -> TLSPeer {
        precondition(isEstablished, "the peer of an incomplete handshake")
        guard unsafe session.with(copenssl_has_protocol) == 1 else {
            throw SecurityError("the other end does not offer the protocol tenon/1 (ALPN)")
        }
        return try verifiedPeer()
    }

    /// Returns the client of an HTTP server after a complete handshake; nil if the client has
    /// presented no certificate.
    package func optionalPeer() throws(SecurityError) -> TLSPeer? {
        precondition(isEstablished, "the peer of an incomplete handshake")
        return unsafe session.with(SSL_get0_peer_certificate) == nil ? nil : try verifiedPeer()
    }

    private func verifiedPeer() throws(SecurityError) -> TLSPeer {
        guard let credentials else { throw failure() }
        return try TLSPeer(chain: verifiedChain(), domain: credentials.domain)
    }

    /// Returns the other end's certificates up to a trusted one; none if it has presented none.
    func verifiedChain() throws(SecurityError) -> [Certificate] {
        guard unsafe session.with(SSL_get_verify_result) == X509_V_OK else { throw failure() }
        var chain: [Certificate] = []
        for place
            in 0..<max(
                0, unsafe session.with { unsafe OPENSSL_sk_num(SSL_get0_verified_chain($0)) })
        {
            let shared = unsafe session.with {
                unsafe OpaquePointer(OPENSSL_sk_value(SSL_get0_verified_chain($0), place))
            }
            try require(unsafe X509_up_ref(shared) == 1)
            chain.append(try Certificate(unsafe OpenSSLObject(shared, free: X509_free)))
        }
        return chain
    }

    /// Appends the bytes that must go to the socket.
    package func takeOutput(into output: inout ByteBuffer) {
        guard pipe.output.readableBytes > 0 else { return }
        output.writeImmutableBuffer(exchange(&pipe.output, with: ByteBuffer()))
    }

    // MARK: Data

    /// Appends the content of all complete records in `bytes` and in earlier bytes.
    ///
    /// - Returns: false if the other end has closed the connection.
    package func decrypt(_ bytes: ByteBuffer, into plain: inout ByteBuffer) throws(SecurityError)
        -> Bool
    {
        precondition(isEstablished, "data before the end of the handshake")
        pipe.receive(bytes)
        while case let waiting = pipe.unreadBytes + Int(unsafe session.with(SSL_pending)),
            waiting > 0
        {
            var result: Int32 = 0
            // Clearing an empty queue of errors costs far more than this check.
            if ERR_peek_error() != 0 { ERR_clear_error() }
            let bytesMax = min(waiting, Self.recordBytesMax)
            unsafe plain.writeWithUnsafeMutableBytes(minimumWritableBytes: bytesMax) { space in
                result = unsafe session.with {
                    unsafe SSL_read($0, space.baseAddress, Int32(clamping: space.count))
                }
                return max(0, Int(result))
            }
            if result > 0 { continue }
            switch state(after: result) {
            case SSL_ERROR_WANT_READ: return true
            case SSL_ERROR_ZERO_RETURN: return false
            default: throw failure()
            }
        }
        return true
    }

    /// Returns an upper bound of the size of the records for `count` bytes.
    package static func encryptedBytesMax(for count: Int) -> Int {
        count + recordOverhead * (1 + count / recordBytesMax)
    }

    /// Keeps about 34 KiB of buffers between records, which saves an allocation for each record.
    package func keepBuffers() {
        _ = unsafe session.with {
            unsafe SSL_ctrl($0, SSL_CTRL_CLEAR_MODE, Int(SSL_MODE_RELEASE_BUFFERS), nil)
        }
    }

    /// Appends `plain` as encrypted records.
    package func encrypt(_ plain: ByteBuffer, into output: inout ByteBuffer) throws(SecurityError) {
        let isDone = unsafe plain.withUnsafeReadableBytes { unsafe writeRecords($0, into: &output) }
        guard isDone else { throw failure() }
    }

    /// Appends `bytes` as encrypted records.
    package func encrypt(bytes: [UInt8], into output: inout ByteBuffer) throws(SecurityError) {
        let isDone = unsafe bytes.withUnsafeBytes { unsafe writeRecords($0, into: &output) }
        guard isDone else { throw failure() }
    }

    /// Returns false if OpenSSL has failed.
    private func writeRecords(_ plain: UnsafeRawBufferPointer, into output: inout ByteBuffer)
        -> Bool
    {
        precondition(isEstablished, "data before the end of the handshake")
        takeOutput(into: &output)
        output.reserveCapacity(minimumWritableBytes: Self.encryptedBytesMax(for: plain.count))
        // OpenSSL writes straight into the caller's buffer.
        swap(&pipe.output, &output)
        defer { swap(&pipe.output, &output) }
        for start in stride(from: 0, to: plain.count, by: Self.recordBytesMax) {
            recordsSent += 1
            // TLS 1.2 cannot change its keys.
            if recordsSent % recordsPerKey == 0, unsafe session.with(SSL_version) > TLS1_2_VERSION {
                let result = unsafe session.with {
                    unsafe SSL_key_update($0, SSL_KEY_UPDATE_NOT_REQUESTED)
                }
                guard result == 1 else { return false }
            }
            let count = min(plain.count - start, Self.recordBytesMax)
            let written = unsafe session.with {
                unsafe SSL_write($0, plain.baseAddress?.advanced(by: start), Int32(count))
            }
            guard written == count else { return false }
        }
        return true
    }

    // MARK: Failures

    private func state(after result: Int32) -> Int32 {
        unsafe session.with { unsafe SSL_get_error($0, result) }
    }

    /// Explains the last error. A TLS alert carries no text, so the refused end writes the message.
    private func failure() -> SecurityError {
        let reason = ERR_GET_REASON(ERR_peek_error())
        let general = SecurityError(openSSL: "TLS has failed")
        guard let credentials else { return refusalOfWebClient() ?? general }
        if let refusal = refusalOfPeer() { return refusal }
        switch reason {
        case SSL_R_TLSV1_ALERT_UNKNOWN_CA: return .otherAuthority
        case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED, SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
            return SecurityError(
                credentials.certificate.problem(at: time)
                    ?? "the other end refuses the certificate, which is valid at "
                    + "\(time.secondsText): "
                    + "compare the clocks")
        case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
            return SecurityError("the other end has no certificate")
        case SSL_R_UNSUPPORTED_PROTOCOL, SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
            return SecurityError("the other end lacks TLS 1.3")
        case SSL_R_WRONG_VERSION_NUMBER where !isEstablished:
            return SecurityError(
                "the other end has no TLS: if it runs with --insecure, give --insecure too")
        default: return general
        }
    }

    /// Returns the reason why a server has refused a certificate of any PKI; nil if it has not.
    private func refusalOfWebClient() -> SecurityError? {
        let result = unsafe session.with(SSL_get_verify_result)
        guard result != X509_V_OK, unsafe session.with(SSL_is_server) == 1 else { return nil }
        let reason = unsafe String(cString: X509_verify_cert_error_string(result))
        return SecurityError("the client's certificate is refused: \(reason)")
    }

    /// Returns the reason why this end has refused the other end's certificate; nil if it has not.
    private func refusalOfPeer() -> SecurityError? {
        let result = unsafe session.with(SSL_get_verify_result)
        let clock = "this machine's clock says \(time.secondsText)"
        switch Int32(clamping: result) {
        case X509_V_OK: return nil
        case X509_V_ERR_CERT_HAS_EXPIRED:
            return SecurityError(
                "the other end's certificate has expired, \(clock): copy new files to it, "
                    + "from `tenon cert node --number N` or, for a client, `tenon cert client NAME`"
            )
        case X509_V_ERR_CERT_NOT_YET_VALID:
            return SecurityError(
                "the other end's certificate is not valid yet, \(clock): compare the clocks")
        case X509_V_ERR_INVALID_PURPOSE:
            return SecurityError(
                "the other end's certificate does not allow this use: only a node may serve")
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN,
            X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
            return .otherAuthority
        default:
            return SecurityError(
                "the other end's certificate is invalid: "
                    + (unsafe String(cString: X509_verify_cert_error_string(result))))
        }
    }
}
