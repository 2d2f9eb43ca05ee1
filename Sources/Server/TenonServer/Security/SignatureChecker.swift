internal import Dispatch
internal import NIOCore
import TenonCore
internal import TenonDataDirectory
import TenonNode
internal import TenonNodeLoop
internal import TenonRequestGate
import TenonSecurity
import TenonWire

/// Checks the signatures of writes before the node sees them (Rule H3). Another thread does the
/// arithmetic, so that a burst of signed writes delays no heartbeat (Rule S9).
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
final class SignatureChecker: @unchecked Sendable {
    /// The bounds for the waiting writes of the node and of one connection, in bytes.
    private static let bytesMax = 32 << 20
    private static let connectionBytesMax = 4 << 20
    /// The size that each write adds to its own, in bytes. It bounds the wait behind small writes.
    private static let writeBytes = 4 << 10

    private static let busy = Refusal(
        .overloaded, "too many writes wait for the check of their signatures",
        retryAfterMilliseconds: 20)

    private unowned let driver: NodeDriver
    private let queue = DispatchQueue(label: "tenon.signatures")
    private var bytes = 0
    private var bytesOfConnections: [ConnectionID: Int] = [:]
    private let isStopped = Locked(false)

    init(driver: NodeDriver) { self.driver = driver }

    /// Keeps the checking thread away from the event loop, which may now stop.
    func stop() { isStopped.withLock { $0 = true } }

    /// Takes a write with tagged fields. Returns false if its keyspace needs no signature.
    func take(_ frame: Frame, from connection: ConnectionID, _ peer: TLSPeer) -> Bool {
        let node = driver.node
        let secret = node.accessRules.auditSecret
        guard let request = try? Request(from: frame.body), case .write(let command) = request.body,
            node.accessRules.safeguards[request.header.keyspace].requiresSignatures,
            let keyspace = node.cluster.directory.keyspace(request.header.keyspace),
            secret != .empty
        else { return false }
        guard bytes < Self.bytesMax, bytesOfConnections[connection] ?? 0 < Self.connectionBytesMax
        else {
            driver.send(.refusal(Self.busy), to: frame.id, on: connection)
            return true
        }
        let size = frame.body.count + Self.writeBytes
        count(size, for: connection)
        let signature = WriteSignature(in: keyspace.name, of: node.identity.cluster)
        queue.async { [self, driver] in
            let evidence = try? signature.verify(command, by: peer.chain, auditSecret: secret)
            let finish: @Sendable () -> Void = {
                self.count(-size, for: connection)
                driver.clientSent(
                    frame, connection, signature: evidence.map(SignatureVerdict.valid) ?? .invalid,
                    now: driver.now)
            }
            isStopped.withLock { if !$0 { driver.loop.execute(finish) } }
        }
        return true
    }

    private func count(_ change: Int, for connection: ConnectionID) {
        bytes += change
        let own = (bytesOfConnections[connection] ?? 0) + change
        bytesOfConnections[connection] = own == 0 ? nil : own
    }
}
