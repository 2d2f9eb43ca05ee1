import FoundationEssentials
import SwiftProtobuf
import TenonClient
import TenonCore
import TenonEtcd
import TenonEtcdMessages
import TenonWire

/// Answers `etcdctl snapshot save`. It reads one version of the keyspace, beside the executor.
struct SnapshotCalls: Sendable {
    /// The most snapshots at a time. Each holds a page in memory, and old versions on the nodes.
    private static let runningMax = 4

    let client: TenonClient
    let keyspace: String
    let log: @Sendable (String) -> Void
    private let running = Locked(0)

    /// Streams the file, and ends the call.
    func send(to exchange: Exchange, _ permit: Permit) async throws {
        let name = permit.principal.isEmpty ? "a client" : permit.principal
        do {
            try await requireRight(permit)
            let others = running.withLock { Swift.exchange(&$0, with: $0 + 1) }
            defer { running.withLock { $0 -= 1 } }
            guard others < Self.runningMax else { throw EtcdError.tooManyRequests }
            let source = try await KeyspaceTransfer.open(client, keyspace: keyspace)
            let keys = try await SnapshotWriter.write(source) { piece in
                try await exchange.sendPatiently(
                    EtcdSnapshotResponse.with { $0.blob = Data(piece) })
            }
            exchange.finish()
            log(
                "sent \(name) a snapshot with \(keys) keys of revision \(source.revision): etcd "
                    + "cannot open it, but `tenon-gateway snapshot restore` can")
        } catch {
            log("a snapshot for \(name) has failed: \(error)")
            throw error
        }
    }

    /// Under the two-person rule, nodes leave `export` out of the permit of an unapproved client.
    private func requireRight(_ permit: Permit) async throws {
        // For a client without a name, only the directory tells of the rule, so it must be new.
        let directory =
            try await permit.principal.isEmpty ? client.describeAtLeader() : client.describe()
        guard let id = directory.keyspace(named: keyspace)?.id else { throw EtcdError.timedOut }
        let (isGuarded, name) = (directory.safeguards[id].guardsExports, permit.principal)
        if permit.mayExportAll, !(isGuarded && name.isEmpty) { return }
        var text = "\(EtcdError.denied): a snapshot needs the rule '\(keyspace): export'"
        if isGuarded {
            text += ", and the two-person rule needs "
            text +=
                name.isEmpty
                ? "a gateway without --plaintext"
                : "`tenon approval give exempt \(keyspace) \(name)`, or `give export \(keyspace)`"
        }
        throw EtcdError(.permissionDenied, text)
    }
}
