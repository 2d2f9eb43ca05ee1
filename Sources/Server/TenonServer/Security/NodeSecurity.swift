internal import Logging
internal import NIOCore
import TenonAudit
import TenonCore
internal import TenonDataDirectory
import TenonHTTP
import TenonNode
internal import TenonNodeLoop
internal import TenonNodeSettings
import TenonSecurity
import TenonText
import TenonWire

/// A connection with TLS that ends when its certificate is no longer accepted.
protocol SecuredConnection: AnyObject {
    /// Whether the connection stays open after the end date. Links between nodes do, because a
    /// forgotten date must not split a running cluster.
    var outlivesCertificate: Bool { get }
    /// Closes the connection.
    func distrust(because reason: String)
}

/// The part of a node with TLS that runs on its event loop: it watches the certificates of all open
/// connections, answers requests about certificates, and passes events to the audit log.
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
final class NodeSecurity: @unchecked Sendable {
    /// The time between two checks of end dates.
    private static let tickInterval = TimeAmount.seconds(1)
    /// The largest number of refusals in the log each second.
    private static let refusalsLoggedMax = 4

    let entrance: Entrance
    let recorder: AuditRecorder
    let signatures: SignatureChecker
    private let certificates: NodeCertificates
    private unowned let driver: NodeDriver
    private var connections:
        [ObjectIdentifier: (connection: any SecuredConnection, peer: TLSPeer)] = [:]
    private let outdatedLinks = OutdatedLinks()
    private var sightings = ClientSightings()
    /// The address from which each node has last presented its certificate.
    private var nodeAddresses: [NodeID: String] = [:]
    private var preferredAddresses: Set<String> = []
    /// The certificates against which the open connections were last checked.
    private var checkedWith: Credentials
    private var warnings: [String] = []
    private var nextReload = Instant.zero
    /// Whether a request changes the files. Such requests run one at a time.
    private var isChanging = false
    /// Whether the node got its first key with a join token.
    private let wasInvited: Bool

    private var node: Node { driver.node }

    /// Blocks, because it reads files.
    init(_ certificates: NodeCertificates, dataDirectory: String, driver: NodeDriver) {
        self.certificates = certificates
        self.driver = driver
        checkedWith = certificates.current
        entrance = Entrance(
            certificates, handshakesMax: driver.inbound.handshakesMax, time: driver.wallTime)
        recorder = AuditRecorder(certificates, dataDirectory: dataDirectory, logger: driver.logger)
        signatures = SignatureChecker(driver: driver)
        wasInvited = certificates.folder.invitedSerialFile.exists
    }

    /// The time by which certificates are checked.
    private var time: WallTime { driver.time }

    /// Starts the regular checks and the recorder, which connects to this node at `address`.
    func start(at address: NetworkAddress) throws {
        try recorder.start(at: address, node: node.id, boot: node.identity.boot) { [entrance] in
            entrance.time
        }
        record("node start", detail: "boot \(node.identity.boot)")
        driver.loop.scheduleRepeatedTask(initialDelay: .zero, delay: Self.tickInterval) {
            [driver] task in
            if driver.haltReason == nil { self.tick() } else { task.cancel() }
        }
    }

    /// Records an event of the node itself.
    func record(_ verb: String, detail: String = "") {
        node.record(AuditEvent(verb, by: "\(Holder.node(node.id))", at: time, detail: detail))
    }

    /// Records the logins and denials at the HTTP address.
    func record(_ visits: [Gatekeeper.Visit: Int]) {
        for (visit, count) in visits {
            var event = AuditEvent(
                "login", by: visit.principal, from: visit.address, at: time,
                detail: visit.denial.map { "HTTP: \($0)" } ?? "HTTP")
            event.repeats = UInt32(clamping: count)
            if visit.denial != nil {
                event.outcome = .denied
                node.counters.requestsDenied += UInt64(count)
            }
            node.record(event)
        }
    }

    /// Performs the effects of a turn that concern certificates and the audit log.
    func perform(_ effects: Effects) {
        if effects.hasNewRules {
            checkConnections()
            updateWarnings(at: time)
        }
        guard let events = effects.auditEvents else { return }
        let batch = AuditRecorder.Batch(
            events: events, secret: node.accessRules.auditSecret, time: time
        ) { [driver] in
            driver.loop.execute {
                driver.node.auditRecorded()
                driver.wantTurn()
            }
        }
        recorder.record(batch)
    }

    // MARK: Connections

    /// Returns a function with which any thread creates the session of a link to another node.
    func clientSessionMaker() -> @Sendable () throws -> TLSSession {
        { [certificates, time] in try TLSSession(.client, certificates.current, at: time) }
    }

    /// Begins to watch a connection. Returns the reason if the certificate is not accepted.
    func admit(_ connection: any SecuredConnection, _ peer: TLSPeer) -> String? {
        if let problem = peer.problem(
            trusting: certificates.current.authorities, node.accessRules.revocations)
        {
            return problem
        }
        connections[ObjectIdentifier(connection)] = (connection, peer)
        sightings.note(peer, at: time)
        guard case .node(let id) = peer.credential.holder else { return nil }
        if !peer.credential.address.isEmpty { nodeAddresses[id] = peer.credential.address }
        for link in driver.links where link.key.node == id {
            let known = connections[ObjectIdentifier(link)]?.peer ?? peer
            if known.credential.issuedAt < peer.credential.issuedAt { link.renew() }
        }
        return nil
    }

    func forget(_ connection: any SecuredConnection) {
        connections[ObjectIdentifier(connection)] = nil
        outdatedLinks.remove(connection)
    }

    /// Closes the connections whose certificates are revoked, or whose authority is gone.
    private func checkConnections() {
        checkedWith = certificates.current
        let revocations = node.accessRules.revocations
        for (connection, peer) in connections.values {
            if let problem = peer.problem(trusting: checkedWith.authorities, revocations) {
                connection.distrust(because: problem)
            }
        }
    }

    private func closeExpiredConnections(at time: WallTime) {
        for (connection, peer) in connections.values
        where peer.expiresAt <= time && !connection.outlivesCertificate {
            connection.distrust(
                because:
                    "the certificate expired on \(peer.expiresAt.secondsText): "
                    + peer.credential.holder.remedyAfterExpiry
            )
        }
    }

    // MARK: Each second

    private func tick() {
        let time = time
        closeExpiredConnections(at: time)
        report(entrance.exchange(time: time), at: time)
        updateWarnings(at: time)
        guard driver.now >= nextReload else { return }
        nextReload = .distantFuture
        sightings.forgetOld(at: time, node.accessRules)
        preferMembers()
        certificates.reload(at: time) { [driver] in
            driver.loop.execute {
                self.nextReload = driver.now + CertificateFolder.checkInterval
                self.noteNewCertificates()
            }
        }
    }

    private func noteNewCertificates() {
        let current = certificates.current
        guard !current.equals(checkedWith) else { return }
        let trusted = current.authorities.prefix(4).map(\.subject).joined(separator: ", ")
        let detail = "certificate \(current.certificate.serial), trusting \(trusted)"
        driver.logger.info("new certificates are in use: \(detail)")
        record("cert load", detail: detail)
        if current.certificate.bytes != checkedWith.certificate.bytes { renewLinks() }
        checkConnections()
        updateWarnings(at: time)
    }

    /// Moves the own links to the new certificate. A peer that sees it moves its links, too.
    private func renewLinks() {
        for (connection, _) in connections.values where connection.outlivesCertificate {
            outdatedLinks.insert(connection)
        }
        for link in driver.links { link.renew() }
    }

    private func preferMembers() {
        let members = node.cluster.directory.nodes
        nodeAddresses = nodeAddresses.filter { id, _ in members.contains { $0.id == id } }
        let listed = members.flatMap(\.addresses).compactMap {
            try? NetworkAddress(parsing: $0).host
        }
        let addresses = Set(listed).union(nodeAddresses.values)
        if addresses != preferredAddresses { entrance.prefer(addresses) }
        preferredAddresses = addresses
    }

    private func report(_ rejections: [Entrance.Rejection: Int], at time: WallTime) {
        for (rejection, count) in rejections {
            node.counters.connectionsRefused += UInt64(count)
            var event = AuditEvent(
                "login", by: "", from: rejection.address, at: time, detail: rejection.reason)
            (event.outcome, event.repeats) = (.denied, UInt32(clamping: count))
            node.record(event)
        }
        for rejection in rejections.keys.prefix(Self.refusalsLoggedMax) {
            let line = "refused a connection from \(rejection.address): \(rejection.reason)"
            if driver.noteRefusal(line, of: NodeID(0)) { driver.logger.warning("\(line)") }
        }
    }

    private func updateWarnings(at time: WallTime) {
        let (own, name) = (certificates.current, node.configuration.name)
        // A renewal ends with a revocation, which covers the certificate of the token.
        let isInvited =
            wasInvited && !node.accessRules.revocations.contains { $0.holder == own.holder }
        let current = [
            ExpiryWarning.text(for: own, at: time),
            sightings.firstToExpire.flatMap {
                ExpiryWarning.text(for: $0, expiringAt: $1, at: time)
            },
            certificates.fileProblem.map { "certificate: \(name) ignores its new files: \($0)" },
            isInvited
                ? "certificate: the join token of \(name) is still valid: run tenon cert "
                    + "renew \(name)"
                : nil,
        ].compactMap { $0 }
        for warning in current where !warnings.contains(warning) {
            driver.report(Notice(.warning, .certificateWarning, warning))
        }
        let authority = own.firstAuthorityToExpire?.expiresAt ?? .never
        driver.monitoring.note(
            certificates: [("node", own.certificate.expiresAt), ("ca", authority)]
                + (sightings.firstToExpire.map { [("client", $1)] } ?? []))
        warnings = current
        let dumps = NodeWarning(.coreDumps, "core dumps: allowed on \(name) (--allow-core-dumps)")
        node.setServerWarnings(
            current.map { NodeWarning(.certificate, $0) }
                + (ProcessResources.allowsCoreDumps ? [dumps] : [])
                + driver.monitoring.settingWarnings)
        node.counters.certificateSecondsLeft =
            (max(own.expiresAt, time).milliseconds - time.milliseconds) / 1_000
    }

    // MARK: Requests

    /// Carries out a request that the node has allowed, and calls `reply` on the event loop.
    func perform(_ request: SecurityRequest, _ reply: @escaping @Sendable (Answer) -> Void) {
        switch request {
        case .authorize(let request): reply(.document(authorize(request).encoded()))
        case .showCertificate: reply(.document(certificateReport().encoded()))
        case .auditHead: reply(.document(recorder.head.encoded()))
        case .digest(let key): reply(digest(of: key))
        case .receipt(let keyspace): reply(receipt(ofDestroyed: keyspace))
        case .checkMasterKey: reply(node.checkMasterKey())
        case .createKey: perform(NodeCertificates.Change.createKey, reply)
        case .installCertificate(let pem): perform(.certificate(pem: pem), reply)
        case .installAuthorities(let pem): perform(.authorities(pem: pem), reply)
        }
    }

    private func perform(
        _ change: NodeCertificates.Change, _ reply: @escaping @Sendable (Answer) -> Void
    ) {
        guard !isChanging else {
            return reply(
                .refusal(
                    Refusal(
                        .overloaded, "the certificates are being changed",
                        retryAfterMilliseconds: 50)))
        }
        isChanging = true
        certificates.perform(change, at: time) { [driver] answer in
            driver.loop.execute {
                self.isChanging = false
                if case .certificate = change {
                    self.noteNewCertificates()
                    self.outdatedLinks.whenGone(on: driver.loop) { reply(answer) }
                } else {
                    // New authorities can close the connection that asks.
                    reply(answer)
                    self.noteNewCertificates()
                }
            }
        }
    }

    /// Only the gateway vouches for its client, so the event has a verb of its own.
    private func authorize(_ request: ClearanceRequest) -> Clearance {
        let clearance = Clearance(for: request, by: node.accessRules, at: time)
        guard request.isLogin else { return clearance }
        var event = AuditEvent(
            "gateway login", by: clearance.principal, from: request.credential.address, at: time,
            detail: "keyspace \(request.keyspace)")
        if clearance.rules.isEmpty { event.outcome = .denied }
        node.record(event)
        return clearance
    }

    private func digest(of key: Bytes) -> Answer {
        let secret = node.accessRules.auditSecret
        guard secret != .empty else {
            return .refusal(Refusal(.unavailable, "the audit log does not exist yet"))
        }
        do {
            return .document(
                try KeyedDigest(secret: secret).digest(of: key, count: AuditEvent.keyDigestBytes))
        } catch {
            return .refusal(Refusal(.invalid, "\(error)"))
        }
    }

    private func receipt(ofDestroyed keyspace: KeyspaceID) -> Answer {
        guard let receipt = node.receipt(ofDestroyed: keyspace) else { return .document(Bytes()) }
        do {
            return .document(
                try receipt.signed(in: "\(node.identity.cluster)", as: certificates.current))
        } catch {
            return .refusal(Refusal(.invalid, "\(error)"))
        }
    }

    private func certificateReport() -> CertificateReport {
        let own = certificates.current
        // After the loss of a CA, the node trusts the new one before it has its own certificate.
        let newest = own.authorities.filter { $0.domain != nil }.max { $0.issuedAt < $1.issuedAt }
        let isOwnCA = own.authorities.contains { $0.subject == own.certificate.issuer }
        let issuer = (isOwnCA ? newest?.subject : nil) ?? own.certificate.issuer
        sightings.forgetOld(at: time, node.accessRules)
        let connected = connections.values.lazy.map(\.peer).filter { $0.issuer != issuer }.map(
            \.credential.holder)
        var report = own.report
        report.oldConnections = Set(connected).filter { !$0.isNode }.map(\.description)
        report.oldLogins = sightings.clients { $0 != issuer }
        report.newLogins = sightings.clients { $0 == issuer }
        return report
    }
}
