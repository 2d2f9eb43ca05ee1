import ArgumentParser
import FoundationEssentials
import TenonAudit
import TenonBackup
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
    /// The locations of backups that are the same here as on the hosts of their agents.
    private let reachable: [String]

    init(
        _ connection: ConnectionOptions, _ client: TenonClient, _ report: EncryptionReport,
        reachable: [String]
    ) throws {
        self.reachable = reachable
        (self.client, self.report) = (client, report)
        officer = try connection.foundCertificates?.load()
    }

    /// Writes and prints the certificate. Throws ``Exit/negative`` unless all nodes have finished.
    ///
    /// - Parameter id: nil for the last destroyed keyspace with this name.
    func issue(for name: String, _ id: KeyspaceID?, to file: PrivateFile, _ output: Output)
        async throws
    {
        let namesakes = report.plan?.destructions.filter { $0.name == name } ?? []
        guard let deed = namesakes.last(where: { $0.keyspace == id ?? $0.keyspace }) else {
            throw InputError("the cluster remembers no destruction of \(name)")
        }
        var directory = try await client.describeAtLeader()
        if directory.isClipped, let all = try? await client.accessReport().keyspaces {
            directory.keyspaces = all
        }
        let keys = try await client.keys(.list)
        let copies = RemainingCopies(of: deed.keyspace, named: name, in: directory, keys: keys)
        var removals: [BackupPlace: RemainingCopies.Removal] = [:]
        let further = Set(reachable).subtracting(copies.placesToClear.map(\.location)).map {
            BackupPlace(host: ProcessInfo.processInfo.hostName, location: $0)
        }
        for place in copies.placesToClear + further {
            removals[place] = await removeKeys(
                of: deed.keyspace, in: directory.cluster, from: place)
        }
        var certificate = DestructionCertificate(of: deed, cluster: "\(directory.cluster)")
        certificate.backupKeys = keys.filter { $0.keyspace == deed.keyspace }.map { "\($0.id)" }
        for node in report.nodes { certificate.nodes.append(await evidence(of: node, deed)) }
        certificate.mayRemain =
            copiesOnDisks(certificate) + copies.sentences(after: removals) + Self.otherCopies
        let content = try certificate.file(signedBy: officer)
        try file.write(Bytes(content.text + "\n"))
        let kind = officer == nil ? "unsigned (--insecure)" : "signed"
        let place = "the \(kind) certificate is in \(Console.field(file.path))"
        output.show(json: content, text: "\(certificate.text)\n\(place)")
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

    /// Removes the wrapped keys of a keyspace from a backup, if this machine reaches the backup.
    private func removeKeys(of keyspace: KeyspaceID, in cluster: ClusterID, from place: BackupPlace)
        async -> RemainingCopies.Removal
    {
        // On another host, the same path or bucket can be another copy of the backup.
        guard place.host == ProcessInfo.processInfo.hostName || reachable.contains(place.location)
        else { return .failed(reason: "its agent ran on another host, and no --backup names it") }
        do {
            try await BackupLocation.target(at: place.location).removeWrappedKeys(
                of: keyspace, in: cluster)
            return .done
        } catch {
            return .failed(reason: "\(error)")
        }
    }

    private static let otherCopies = [
        "plain backups and freed disk blocks from before `tenon key enable`",
        "data that clients have read or exported, and the memory of running processes",
        "encrypted in the cluster: audit records, prefixes in roles, and the borders of its "
            + "tablets until the directory's daily purge",
    ]
}

/// The backups from which a destruction removes wrapped keys, besides those of this host.
struct ReachableBackups: ParsableArguments {
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Also remove the keyspace's wrapped keys from this backup. May be repeated.",
            valueName: "location"))
    var backup: [String] = []

    /// Returns the locations as agents record them. Throws unless each has a backup of the cluster.
    func locations(of cluster: ClusterID) async throws -> [String] {
        let targets = try backup.map { try BackupLocation.target(at: $0) }
        for target in targets where try await target.wrappedKeys(of: .directory, in: cluster) == nil
        {
            throw InputError("--backup: \(target) has no backup of this cluster")
        }
        return targets.map(\.description)
    }
}
