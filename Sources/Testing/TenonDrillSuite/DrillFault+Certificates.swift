import TenonAuthority
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonText
import TenonWire

/// Changes of certificates under load.
extension DrillFault {
    /// The longest wait until all clients use their new certificates.
    private static let reloadTimeMax = Duration.seconds(30)

    func withOffice<Result>(_ body: (CertificateOffice, TenonClient) async throws -> Result)
        async throws -> Result
    {
        try await cluster.withClient {
            try await body(CertificateOffice(cluster.authority, $0), $0)
        }
    }

    /// Replaces the CA, and the certificates of all nodes and clients. Afterwards, every node must
    /// refuse the old CA.
    func rotateCertificates() async throws -> FaultObservation {
        let admin = CertificateFolder(
            try cluster.authority.folder(named: AccessRules.firstPrincipal), of: .client)
        let (old, begin) = (try admin.load(), DrillClock.now)
        try await withOffice { office, _ in try await office.rotate() }
        try cluster.authority.issueFolder(for: old.holder, in: admin.path)
        // The rotation can end as soon as the clients of the load have read their new files.
        try await withOffice { office, _ in
            try await Polling.retrying(
                within: Self.reloadTimeMax, every: .milliseconds(500),
                after: { $0 is SecurityError }
            ) { try await office.finish(isUrgent: false) }
        }
        var seen = FaultObservation(endedAt: DrillClock.now)
        seen.found = "a new CA and new certificates after \(DrillClock.now.since(begin).seconds) s"
        // This client trusts the new CA, so only the nodes can refuse the connection.
        let outdated = try Credentials(
            chain: old.chain, key: old.key, authorities: cluster.authority.trusted())
        seen.problems = try await nodes(accepting: outdated).map {
            "\($0) still accepts the old CA"
        }
        return seen
    }

    /// Revokes the certificate of a running node, which is like the loss of the node. Then gives
    /// the node new files, which it must find without a restart.
    func revokeCertificate(of node: LocalCluster.Node) async throws -> FaultObservation {
        let folder = CertificateFolder(cluster.certificates(of: node), of: .node)
        let old = try folder.load()
        _ = try await cluster.withClient {
            try await $0.changeAccess(
                .revokeCertificates(Revocation(old.holder, issuedThrough: .now)))
        }
        try await Task.sleep(for: plan.duration)
        var seen = FaultObservation()
        seen.problems = try await nodes(accepting: old).filter { $0 != node.name }.map {
            "\($0) accepts the revoked certificate"
        }
        let number = session.number(of: node)
        for case let status? in await session.probe.statuses()
        where status.peers.contains(where: { $0.node == number && $0.isConnected }) {
            seen.problems.append("\(status.name) keeps its link to the revoked node")
        }
        try cluster.authority.issueFolder(for: old.holder, in: folder.path)
        seen.endedAt = DrillClock.now
        return seen
    }

    /// Returns the names of the nodes that do not deny a client with these certificates.
    private func nodes(accepting credentials: Credentials) async throws -> [String] {
        let folder = CertificateFolder(cluster.directory + "/outdated-\(round)", of: .client)
        try folder.save(credentials)
        var names: [String] = []
        for node in cluster.layout.nodes {
            do {
                _ = try await withTenonClient(endpoints: [node.address], certificates: folder.path)
                { try await $0.describe() }
                names.append(node.name)
            } catch let error as TenonError where error.kind == .denied {
                continue
            }
        }
        try LocalFile.remove(folder.path)
        return names
    }
}
