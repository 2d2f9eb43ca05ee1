package import TenonCore

/// A request that needs cryptography. The node decides whether the client may send the request, and
/// the server carries it out. The answer is an ``Answer/document(_:)``.
package enum SecurityRequest: Hashable, Sendable {
    /// Returns a ``CertificateReport``.
    case showCertificate
    /// Returns the ``Clearance`` of a gateway's client.
    indirect case authorize(ClearanceRequest)
    /// Returns the node's signed ``DestructionReceipt``; empty while the node has not finished.
    case receipt(ofDestroyed: KeyspaceID)
    /// Begins a check of the master key, and returns the ``MasterKeyHealth/checks`` after its end
    /// in 8 bytes. Only a node that reports ``NodeStatus/masterKey`` knows this request.
    case checkMasterKey
    /// Creates the node's next private key, and returns the public key in PEM.
    case createKey
    /// Installs a chain of certificates in PEM for the next private key.
    case installCertificate(Bytes)
    /// Replaces the authorities that the node trusts, in PEM.
    case installAuthorities(Bytes)
    /// Returns the ``AuditHead`` of the newest record that the node has written.
    case auditHead
    /// Returns the digest under which the audit log records a key.
    case digest(key: Bytes)

    /// The longest list of certificates, in bytes.
    private static let pemBytesMax = 64 << 10
}

extension SecurityRequest: WireValue {
    /// Layout: kind 1 · bytes, if the case has any.
    package func encode(to writer: inout ByteWriter) {
        let (kind, bytes): (UInt8, Bytes?) =
            switch self {
            case .showCertificate: (1, nil)
            case .authorize(let request): (20, request.encoded())
            case .receipt: (25, nil)
            case .checkMasterKey: (26, nil)
            case .createKey: (2, nil)
            case .installCertificate(let pem): (3, pem)
            case .installAuthorities(let pem): (4, pem)
            case .auditHead: (5, nil)
            case .digest(let key): (6, key)
            }
        writer.uint8(kind)
        if case .receipt(let keyspace) = self { writer.identifier(keyspace) }
        if let bytes { writer.lengthPrefixed(bytes) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1: self = .showCertificate
        case 20:
            let bytes = try reader.lengthPrefixedBytes("client", atMost: Self.pemBytesMax)
            self = .authorize(try ClearanceRequest(decoding: bytes))
        case 2: self = .createKey
        case 3, 4:
            let pem = try reader.lengthPrefixedBytes("certificates", atMost: Self.pemBytesMax)
            self = kind == 3 ? .installCertificate(pem) : .installAuthorities(pem)
        case 5: self = .auditHead
        case 6: self = .digest(key: try reader.key())
        case 26: self = .checkMasterKey
        case 25: self = .receipt(ofDestroyed: try reader.identifier(KeyspaceID.self))
        default: throw .unknownKind(field: "security request", value: UInt64(kind))
        }
    }
}

/// The certificate of a node, and the authorities that the node and its clients use.
package struct CertificateReport: Hashable, Sendable, WireValue {
    package var serial: String
    package var expiresAt: WallTime
    /// The name of the authority that has issued the certificate.
    package var authority: String
    /// The host names and addresses in the certificate, for browsers.
    package var hosts: [String]
    /// The names of the authorities that the node trusts.
    package var trusted: [String]
    /// The connected clients whose certificate is not from ``authority``.
    package var oldConnections: [String] = []
    /// The clients of the last 7 days whose last certificate was not from ``authority``.
    package var oldLogins: [String] = []
    /// The other clients of the last 7 days.
    package var newLogins: [String] = []

    private static let namesMax = 64 << 10

    package init(
        serial: String, expiresAt: WallTime, authority: String, hosts: [String], trusted: [String]
    ) {
        self.serial = serial
        self.expiresAt = expiresAt
        self.authority = authority
        self.hosts = hosts
        self.trusted = trusted
    }

    /// Layout: serial · expires at 8 · authority · hosts · trusted · three lists of clients.
    package func encode(to writer: inout ByteWriter) {
        serial.encode(to: &writer)
        writer.time(expiresAt)
        authority.encode(to: &writer)
        writer.list(hosts)
        writer.list(trusted)
        for clients in [oldConnections, oldLogins, newLogins] { writer.list(clients) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        serial = try String(from: &reader)
        expiresAt = try reader.time()
        authority = try String(from: &reader)
        hosts = try reader.list("hosts", atMost: Self.namesMax)
        trusted = try reader.list("trusted", atMost: Self.namesMax)
        oldConnections = try reader.list("clients", atMost: Self.namesMax)
        oldLogins = try reader.list("clients", atMost: Self.namesMax)
        newLogins = try reader.list("clients", atMost: Self.namesMax)
    }
}

/// The access rules, and how far the cluster has adopted them. The directory's leader
/// sends this report.
package struct AccessReport: Hashable, Sendable, WireValue {
    /// The rules, without the secret of the audit log.
    package var rules: AccessRules
    /// The version of tablet 1 that the report describes.
    package var directoryVersion: Timestamp
    /// The time of the cluster.
    package var time: WallTime
    /// The numbers and names of all keyspaces, without their settings.
    package var keyspaces: [Directory.Keyspace]
    /// The names of the nodes that answer, but have not confirmed the rules yet.
    package var nodesBehind: [String]
    /// The names of the nodes that do not answer, and have not confirmed the rules.
    package var nodesSilent: [String]
    /// The tablets that have not confirmed ``AccessRules/floor`` (Rule P1).
    package var tabletsBehind: [TabletID]
    /// Whether the audit log has the events of all cluster changes.
    package var areEventsRecorded = true

    /// Whether all tablets, and all nodes that answer, follow the rules.
    package var isInForce: Bool { tabletsBehind.isEmpty && nodesBehind.isEmpty }

    package init(
        rules: AccessRules, directoryVersion: Timestamp, time: WallTime,
        keyspaces: [Directory.Keyspace], nodesBehind: [String], nodesSilent: [String],
        tabletsBehind: [TabletID]
    ) {
        self.rules = rules
        self.directoryVersion = directoryVersion
        self.time = time
        self.keyspaces = keyspaces
        self.nodesBehind = nodesBehind
        self.nodesSilent = nodesSilent
        self.tabletsBehind = tabletsBehind
    }

    /// Layout: rules · directory version 8 · time 8 · keyspaces · two lists of nodes · tablets ·
    /// events recorded 1.
    package func encode(to writer: inout ByteWriter) {
        rules.encode(to: &writer)
        writer.identifier(directoryVersion)
        writer.time(time)
        writer.list(keyspaces)
        writer.list(nodesBehind)
        writer.list(nodesSilent)
        writer.list(tabletsBehind)
        writer.flag(areEventsRecorded)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        rules = try AccessRules(from: &reader)
        directoryVersion = try reader.identifier(Timestamp.self)
        time = try reader.time()
        keyspaces = try reader.list("keyspaces", atMost: Directory.keyspacesMax)
        nodesBehind = try reader.list("nodesBehind", atMost: Directory.nodesMax)
        nodesSilent = try reader.list("nodesSilent", atMost: Directory.nodesMax)
        tabletsBehind = try reader.list("tabletsBehind", atMost: Directory.tabletsMax)
        areEventsRecorded = try reader.flag("recorded")
    }
}
