package import TenonClient
package import TenonCore
package import TenonSecurity
import TenonText
package import TenonWire

/// Changes the certificates of a running cluster.
package struct CertificateOffice: Sendable {
    /// The time for which an invitation or a renewal waits for the nodes. Neither depends on
    /// tablets.
    private static let patience = Duration.seconds(5)

    private let authority: Authority
    private let client: TenonClient
    /// Receives a line after each step.
    private let progress: @Sendable (String) -> Void

    /// - Parameter client: a client with the role `security`.
    package init(
        _ authority: Authority, _ client: TenonClient,
        progress: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        self.authority = authority
        self.client = client
        self.progress = progress
    }

    // MARK: Nodes

    /// Reserves a node number for a day.
    ///
    /// - Parameter isReplacing: whether the new node may replace a stopped member of this name.
    package func reserveNumber(for name: String, isReplacing: Bool = false) async throws -> NodeID {
        let report = try await client.changeAccess(
            isReplacing ? .inviteSuccessor(node: name) : .invite(node: name),
            patience: Self.patience)
        guard let invitation = report?.rules.invitations.first(where: { $0.name == name }) else {
            throw SecurityError("the invitation of \(name) has ended already: repeat the command")
        }
        return invitation.node
    }

    /// Reserves a node number, and returns the token with which the node joins.
    package func invite(_ name: String, hosts: [String] = [], isReplacing: Bool = false)
        async throws -> JoinToken
    {
        _ = try authority.trusted()
        let node = try await reserveNumber(for: name, isReplacing: isReplacing)
        let nodes = try await client.describe().nodes.filter { !$0.address.isEmpty }
        let endpoints = nodes.map(\.address) + nodes.flatMap(\.otherAddresses)
        return JoinToken(
            endpoints: Array(endpoints.prefix(Directory.nodesMax)),
            credentials: try authority.newCredentials(for: .node(node), hosts: hosts))
    }

    /// Gives a node a new key and a new certificate, and revokes its earlier certificates.
    ///
    /// - Parameter hosts: nil keeps the hosts of the old certificate, and adds the node's addresses.
    package func renew(_ node: Directory.Node, hosts: [String]? = nil) async throws {
        try await requireRightClock(for: node.id)
        let old = try await report(of: node)
        let hosts = if let hosts { hosts } else { await provenHosts(of: node, adding: old.hosts) }
        let key = try PublicKey(
            pem: await asking(node) { try await client.ask(.createKey, of: node.id) })
        let chain = try authority.issue(to: .node(node.id), key: key, hosts: hosts)
        let pem = try chain.pem()
        // The node answers when its links use the new certificate, which can take seconds.
        _ = try await asking(node, seconds: 15) {
            try await client.ask(.installCertificate(pem), of: node.id)
        }
        let earlier = Revocation(
            .node(node.id),
            issuedThrough: WallTime(milliseconds: chain[0].issuedAt.milliseconds - 1))
        _ = try await client.changeAccess(.revokeCertificates(earlier), patience: Self.patience)
        progress("\(node.name) has a new certificate until \(chain[0].expiresAt.secondsText)")
    }

    /// Makes the checks of ``renew(_:hosts:)``, and changes nothing.
    package func checkRenewal(of nodes: [Directory.Node]) async throws {
        for node in nodes {
            try await requireRightClock(for: node.id)
            _ = try await report(of: node)
            let never = Revocation(.node(node.id), issuedThrough: WallTime(milliseconds: 1))
            try await client.rehearse(.access(.revokeCertificates(never)))
        }
    }

    private func report(of node: Directory.Node) async throws -> CertificateReport {
        try await asking(node) { try await client.certificateReport(of: node.id) }
    }

    /// Returns `known`, and the hosts of the node's addresses at which the node itself answers.
    ///
    /// A node chooses its own addresses. Unchecked, it could get a certificate for any server.
    private func provenHosts(of node: Directory.Node, adding known: [String]) async -> [String] {
        var hosts = known
        for address in node.addresses {
            guard let host = (try? Endpoint(address))?.host, !hosts.contains(host),
                CertificateDraft.isSingleHost(host)
            else { continue }
            if await client.node(at: address) == node.id {
                hosts.append(host)
            } else {
                progress(
                    "\(node.name) does not answer here at \(address): for HTTPS at this address, "
                        + "renew it with a --host for each of its hosts")
            }
        }
        return hosts
    }

    /// Checks that a certificate of this moment would not count as revoked, which would cut its
    /// node off.
    private func requireRightClock(for node: NodeID) async throws {
        let revocations = try await client.accessReport().rules.revocations
        for revocation in revocations where revocation.issuedThrough >= .now {
            guard revocation.holder == .node(node) else { continue }
            throw SecurityError(
                "this machine's clock is before a revocation of "
                    + "\(revocation.issuedThrough.secondsText): "
                    + "set the clock, or wait")
        }
    }

    /// Sends a request to a node, and repeats it for a moment, because each new certificate closes
    /// connections.
    private func asking<Value>(
        _ node: Directory.Node, seconds: Int = 2, _ request: () async throws -> Value
    )
        async throws -> Value
    {
        do {
            return try await Polling.retrying(
                within: .seconds(seconds), after: { ($0 as? TenonError)?.kind == .unavailable },
                request)
        } catch let error as TenonError where error.kind == .unavailable {
            throw SecurityError(
                "\(node.name) does not answer (\(error.message)): start or remove the node, "
                    + "then repeat the command")
        }
    }

    // MARK: Rotation

    /// Returns the nodes that ``rotate(isUrgent:)`` would renew, or throws its refusal.
    package func checkRotation(isUrgent: Bool) async throws -> [Directory.Node] {
        let (nodes, trusted) = (try await client.describeAtLeader().nodes, try authority.trusted())
        guard trusted.count > 1, try authority.bridge().isEmpty, !isUrgent else { return nodes }
        // Without a bridge, a client of the old CA would refuse each renewed node.
        var sightings = ClientSightings()
        for node in nodes { sightings.add(try await report(of: node)) }
        try await Self.requireNone(of: sightings.unrenewed(by: client.accessReport().rules))
        return nodes
    }

    /// Creates a new CA, lets all nodes trust both CAs, and renews the nodes.
    ///
    /// - Parameter isUrgent: whether to lock out the clients of an old CA that is lost.
    package func rotate(isUrgent: Bool = false) async throws {
        let nodes = try await checkRotation(isUrgent: isUrgent)
        let both = try authority.prepareNext()
        try await install(both + authority.bridge(), on: nodes)
        try authority.promoteNext()
        progress("all nodes trust the old and the new CA")
        for node in nodes { try await renew(node) }
    }

    /// Lets all nodes stop trusting the old CA.
    ///
    /// - Parameter isUrgent: whether to lock out the clients that still need the old CA.
    /// - Throws: ``SecurityError`` with the nodes and clients that still need the old CA.
    package func finish(isUrgent: Bool) async throws {
        let nodes = try await checkFinish(isUrgent: isUrgent)
        try await install([authority.trusted()[0]], on: nodes)
        try authority.retireOld()
        progress("all nodes trust only the new CA")
    }

    /// Returns the nodes that ``finish(isUrgent:)`` would change, or throws its refusal.
    @discardableResult
    package func checkFinish(isUrgent: Bool) async throws -> [Directory.Node] {
        let trusted = try authority.trusted()
        guard trusted.count > 1 else {
            throw SecurityError("no rotation is under way: see `tenon cert ca rotate`")
        }
        let (nodes, new) = (try await client.describeAtLeader().nodes, trusted[0])
        var sightings = ClientSightings()
        for node in nodes {
            let report = try await report(of: node)
            guard report.authority == new.subject else {
                throw SecurityError(
                    "\(node.name) still needs the old CA: repeat `tenon cert ca rotate`")
            }
            sightings.add(report)
        }
        let rules = try await client.accessReport().rules
        let clients = try unrenewedClients(of: new, by: rules).union(sightings.unrenewed(by: rules))
        if !isUrgent { try Self.requireNone(of: clients) }
        return nodes
    }

    private static func requireNone(of clients: Set<String>) throws(SecurityError) {
        guard !clients.isEmpty else { return }
        throw SecurityError(
            "\(clients.sorted().joined(separator: ", ")) may still need the old CA: give each a new "
                + "certificate with `tenon cert client`, or revoke it, or give --now")
    }

    /// Returns the clients whose newest certificate is from an older CA, and still works. Nodes
    /// forget their clients at a restart, but the CA's folder does not.
    private func unrenewedClients(of new: Certificate, by rules: AccessRules) throws -> Set<String>
    {
        let trusted = try authority.trusted().map(\.subject)
        var clients: Set<String> = []
        for certificate in try authority.issued()
        where certificate.issuer != new.subject && trusted.contains(certificate.issuer) {
            guard let holder = certificate.holder, case .client = holder,
                certificate.expiresAt > .now
            else { continue }
            let credential = Credential(
                holder, serial: "\(certificate.serial)", issuedAt: certificate.issuedAt)
            if rules.revocation(of: credential) == nil { clients.insert("\(holder)") }
        }
        return clients
    }

    private func install(_ authorities: [Certificate], on nodes: [Directory.Node]) async throws {
        let pem = try authorities.pem()
        for node in nodes {
            _ = try await asking(node) {
                try await client.ask(.installAuthorities(pem), of: node.id)
            }
        }
    }
}

/// The clients that the nodes have seen with the old and with the new CA.
private struct ClientSightings {
    private var connected: Set<String> = []
    private var old: Set<String> = []
    private var new: Set<String> = []

    mutating func add(_ report: CertificateReport) {
        connected.formUnion(report.oldConnections)
        old.formUnion(report.oldLogins)
        new.formUnion(report.newLogins)
    }

    /// A client with a new certificate need not return to each node that it has used before. One
    /// without a role, such as a retired `admin`, need not return at all.
    func unrenewed(by rules: AccessRules) -> Set<String> {
        let entitled = rules.grants.map { "\(Holder.client($0.principal))" }
        return connected.union(old.subtracting(new).intersection(entitled))
    }
}
