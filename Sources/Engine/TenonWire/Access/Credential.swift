package import TenonCore

/// The name in a certificate: `node/4` or `client/payments`.
package enum Holder: Hashable, Sendable, CustomStringConvertible {
    case node(NodeID)
    /// A principal: a person or a program that uses the cluster.
    case client(String)

    /// Reads `node/4` or `client/payments`; nil for any other text.
    package init?(_ text: some StringProtocol) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2 else { return nil }
        let name = String(parts[1])
        if parts[0] == "node", let number = UInt32(name), number > 0, name == String(number) {
            self = .node(NodeID(number))
        } else if parts[0] == "client", Limits.isName(name) {
            self = .client(name)
        } else {
            return nil
        }
    }

    package var isNode: Bool { if case .node = self { true } else { false } }

    package var description: String {
        switch self {
        case .node(let node): "node/\(node)"
        case .client(let name): "client/\(name)"
        }
    }
}

extension Holder: WireValue {
    package func encode(to writer: inout ByteWriter) { description.encode(to: &writer) }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        guard let holder = Holder(try String(from: &reader)) else {
            throw .malformed("the name of a certificate")
        }
        self = holder
    }
}

/// The identity of the other end of a connection, as TLS has proved it.
package struct Credential: Hashable, Sendable {
    package var holder: Holder
    /// The serial number of the certificate in hexadecimal; empty without TLS.
    package var serial: String
    /// The time at which the certificate was issued. Revocations refer to this time.
    package var issuedAt: WallTime
    /// The IP address of the other end, without the port.
    package var address = ""
    /// The SHA-256 of the service token that the client has presented; nil for none. The
    /// connection then acts as the principal of the token.
    package var token: Bytes?

    package init(_ holder: Holder, serial: String, issuedAt: WallTime) {
        self.holder = holder
        self.serial = serial
        self.issuedAt = issuedAt
    }

    /// Each client of a node with `--insecure`.
    package static let insecure = Credential(
        .client(AccessRules.firstPrincipal), serial: "", issuedAt: .never)

    /// Whether the connection has no TLS.
    package var isInsecure: Bool { serial.isEmpty }
}

/// The revocation of all certificates that were issued for a name up to a time.
///
/// One record covers any number of certificates, also those that no node has seen.
package struct Revocation: Hashable, Sendable {
    package var holder: Holder
    /// The newest time of issue that is revoked.
    package var issuedThrough: WallTime

    package init(_ holder: Holder, issuedThrough: WallTime) {
        self.holder = holder
        self.issuedThrough = issuedThrough
    }

    /// Whether the certificate of `credential` is revoked.
    package func covers(_ credential: Credential) -> Bool {
        credential.issuedAt <= issuedThrough && credential.holder == holder
    }
}

extension Revocation: WireValue {
    /// Layout: holder · issued through 8.
    package func encode(to writer: inout ByteWriter) {
        holder.encode(to: &writer)
        writer.time(issuedThrough)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(try Holder(from: &reader), issuedThrough: try reader.time())
    }
}
