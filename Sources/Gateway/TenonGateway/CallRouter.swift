import NIOCore
import SwiftProtobuf
import TenonEtcd
import TenonEtcdMessages

/// Passes an admitted request to the executor, or runs it as a task. A gateway has one router.
final class CallRouter: Sendable {
    let limits: RequestLimits
    /// The version of etcd that the gateway reports.
    let version: String
    let metrics = CallMetrics()
    private let snapshots: SnapshotCalls
    private let waiters = LockWaiters()

    init(_ settings: GatewaySettings, _ snapshots: SnapshotCalls) {
        (limits, version, self.snapshots) = (settings.limits, settings.etcdVersion, snapshots)
    }

    /// The largest body in JSON, which is the largest message in base64.
    var jsonBytesMax: Int { limits.messageBytesMax / 3 * 4 }

    /// Begins a call, or continues a stream. Throws `leader changed` if the executor has stopped.
    func route(_ body: MessageBody, of exchange: Exchange, _ permit: Permit) throws(EtcdError) {
        if let request = try exchange.method.request(in: body) {
            return try exchange.service.submit(
                request, byteCount: body.byteCount, from: exchange, permit, limits)
        }
        guard body.byteCount <= limits.writeBytesMax else { throw .tooLarge }
        guard exchange.method == .snapshot || !exchange.service.isStopped else {
            throw .leaderChanged
        }
        exchange.run(holding: body.byteCount) { try await self.answer(body, exchange, permit) }
    }

    private func answer(_ body: MessageBody, _ exchange: Exchange, _ permit: Permit) async throws {
        let locks = LockCalls(exchange.service, permit, waiters) { exchange.isInterrupted }
        switch exchange.method {
        case .lock: exchange.send(try await locks.lock(body.decoded()))
        case .unlock: exchange.send(try await locks.unlock(body.decoded()))
        case .campaign: exchange.send(try await locks.campaign(body.decoded()))
        case .proclaim: exchange.send(try await locks.proclaim(body.decoded()))
        case .leader: exchange.send(try await locks.leader(body.decoded()))
        case .resign: exchange.send(try await locks.resign(body.decoded()))
        case .observe:
            try await locks.observe(body.decoded()) { try await exchange.sendPatiently($0) }
        case .snapshot: try await snapshots.send(to: exchange, permit)
        case .status:
            var status = try await exchange.service.status(ofGatewayAt: exchange.authority, permit)
            status.version = version
            exchange.send(status)
        default: throw EtcdError(unserved: exchange.method.paths.grpc)
        }
    }
}
