import TenonAudit
import TenonClient
import TenonCore
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// Collects the evidence of a destruction from a running cluster.
struct Certifier {
    private let client: TenonClient
    private let report: EncryptionReport
    /// Nil for a cluster without certificates.
    private let officer: Credentials?

    init(_ connection: ConnectionOptions, _ client: TenonClient, _ report: EncryptionReport) throws
    {
        (self.client, self.report) = (client, report)
        officer = try connection.foundCertificates?.load()
    }

    /// Writes and prints the certificate. Throws ``Exit/negative`` unless all nodes have finished.
    ///
    /// - Parameter id: nil for the last destroyed keyspace with this name.
    func issue(for name: String, _ id: KeyspaceID?, to file: PrivateFile, asJSON: Bool) async throws
    {
        let namesakes = report.plan?.destructions.filter { $0.name == name } ?? []
        guard let deed = namesakes.last(where: { $0.keyspace == id ?? $0.keyspace }) else {
            throw InputError("the cluster remembers no destruction of \(name)")
        }
        let directory = try await client.describe()
        let keys = try await client.keys(.list).filter { $0.keyspace == deed.keyspace }
        var certificate = DestructionCertificate(of: deed, cluster: "\(directory.cluster)")
        certificate.backupKeys = keys.map { "\($0.id)" }
        for node in report.nodes { certificate.nodes.append(await evidence(of: node, deed)) }
        certificate.mayRemain =
            copiesOnDisks(certificate) + copiesInBackups(keys, deed, directory)
            + copiesOfAgents(keys, deed) + Self.otherCopies
        let content = try certificate.file(signedBy: officer).text
        try file.write(Bytes(content + "\n"))
        let kind = officer == nil ? "unsigned (--insecure)" : "signed"
        print(asJSON ? content : "\(certificate.text)\nthe \(kind) certificate is in \(file.path)")
        guard certificate.isComplete else { throw Exit.negative }
    }

    private func evidence(of member: StatusReport.Node, _ deed: EncryptionPlan.Deed) async
        -> DestructionCertificate.Node
    {
        var node = DestructionCertificate.Node(
            member.node.id, name: member.node.name,
            hasFinished: member.status?.encryption?.revision ?? 0 >= deed.generation,
            receipt: Bytes())
        guard officer != nil, member.status != nil else { return node }
        let request = SecurityRequest.receipt(ofDestroyed: deed.keyspace)
        node.receipt = (try? await client.ask(request, of: node.id)) ?? Bytes()
        node.hasFinished = !node.receipt.isEmpty
        return node
    }

    private func copiesOnDisks(_ certificate: DestructionCertificate) -> [String] {
        let late = zip(certificate.nodes, report.nodes).filter { !$0.0.hasFinished }.map {
            "data and keys on node \($0.name), which \(report.work(of: $1) ?? "has not finished")"
        }
        let ends = certificate.nodes.map { certificate.receipt(of: $0)?.completedAt ?? .never }
        let rewrap = WallTime(milliseconds: report.plan?.masterGeneration ?? 0)
        let isRewrapped = report.unfinished.isEmpty && ends.allSatisfy { $0 < rewrap }
        return late + [
            "freed disk blocks, copies of data folders, and disks of former nodes: "
                + (isRewrapped
                    ? "master keys from before \(rewrap.secondsText) open them"
                    : "the master key opens them, so run `tenon key rewrap` and destroy that key")
        ]
    }

    private func copiesInBackups(
        _ keys: [KeyRecord], _ deed: EncryptionPlan.Deed, _ directory: Directory
    ) -> [String] {
        guard let oldest = keys.map(\.generation).min() else { return [] }
        // An export also gets the keys that are created in the minute after its order.
        let exports = (report.plan?.exports ?? []).filter {
            $0.time.later(by: .seconds(60)).milliseconds >= oldest
                && $0.generation < deed.generation
        }
        let backups = directory.backups.map { "the backup \($0.name) by \($0.agent)" }
        return (backups + ["ended backups"]).map {
            "encrypted files in \($0): only the key of an export or an agent opens them"
        }
            + (keys.contains(where: \.isExported) ? exports : []).map {
                "keys of its backups in the export by \($0.name) at \($0.time.secondsText): "
                    + "delete the lines of \(deed.name)"
            }
    }

    private func copiesOfAgents(_ keys: [KeyRecord], _ deed: EncryptionPlan.Deed) -> [String] {
        guard !keys.isEmpty, let agents = report.plan?.agents else { return [] }
        return agents.filter { $0.generation < deed.generation }.map {
            "keys of its backups with the agent \($0.name), since \($0.time.secondsText): "
                + "`tenon backup run` keeps them only in memory, so restart it"
        }
    }

    private static let otherCopies = [
        "plain backups and freed disk blocks from before `tenon key enable`",
        "data that clients have read or exported, and the memory of running processes",
        "encrypted in the cluster: audit records, prefixes in roles, and the borders of its "
            + "tablets until the directory's daily purge",
    ]
}
