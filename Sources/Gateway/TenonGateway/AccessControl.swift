import NIOCore
import TenonClient
import TenonCore
import TenonEtcd
import TenonSecurity
import TenonText
import TenonWire

/// The certificate with which a gateway serves. New files need no restart.
final class GatewayCertificates: Sendable {
    private let folder: CertificateFolder
    private let log: @Sendable (String) -> Void
    private let loaded: Locked<Credentials>

    init(_ folder: CertificateFolder, log: @escaping @Sendable (String) -> Void) throws {
        (self.folder, self.log) = (folder, log)
        loaded = Locked(try Self.load(folder))
    }

    var current: Credentials { loaded.withLock { $0 } }

    /// Runs until the task is cancelled.
    func reloadRegularly() async {
        let interval = Duration.milliseconds(CertificateFolder.checkInterval.wholeMilliseconds)
        while (try? await Task.sleep(for: interval)) != nil {
            do {
                let new = try Self.load(folder)
                loaded.withLock { $0 = new }
            } catch {
                log("the old certificate stays in use: \(error)")
            }
        }
    }

    private static func load(_ folder: CertificateFolder) throws -> Credentials {
        let credentials = try folder.load()
        guard !credentials.certificate.hosts.isEmpty else {
            throw InputError(
                "the certificate in \(folder.path) names no host: create one with `tenon cert "
                    + "client gateway --host HOST`, or give --plaintext for a trial")
        }
        return credentials
    }
}

/// Asks the cluster for the rights of clients, and closes a connection whose rights have changed.
struct AccessControl: Sendable {
    private static let checkInterval = Duration.seconds(3)
    /// The time after a question for which its answer counts.
    private static let validity = TimeAmount.seconds(10)

    let certificates: GatewayCertificates
    let client: TenonClient
    let keyspace: String
    let log: @Sendable (String) -> Void

    /// Completes `promise` with the permit of a client, and then guards its connection.
    func admit(
        _ peer: TLSPeer?, token: String, on line: ClientLine, _ promise: EventLoopPromise<Permit>
    )
        async
    {
        var credential = peer?.credential ?? .insecure
        credential.address = line.channel.remoteAddress?.ipAddress ?? ""
        if !token.isEmpty { credential.token = Bytes(token).sha256 }
        var timer = line.close(in: Self.validity)
        defer { timer.cancel() }
        let first: Clearance
        do {
            guard peer != nil || !token.isEmpty else { throw EtcdError.noUser }
            first = try await client.clearance(of: credential, in: keyspace, isLogin: true)
            if first.principal.isEmpty, !token.isEmpty { throw EtcdError.invalidToken }
            guard !first.rules.isEmpty, isTrusted(peer) else { throw EtcdError.denied }
        } catch {
            if error is TenonError { log("a client's rights are unknown: \(error)") }
            return promise.fail(error)
        }
        promise.succeed(Permit(first))
        while (try? await Task.sleep(for: Self.checkInterval)) != nil, line.channel.isActive {
            let next = line.close(in: Self.validity)
            guard
                let now = try? await client.clearance(of: credential, in: keyspace, isLogin: false)
            else {
                next.cancel()
                continue
            }
            exchange(&timer, with: next).cancel()
            guard now == first, isTrusted(peer) else { break }
        }
        line.close()
    }

    private func isTrusted(_ peer: TLSPeer?) -> Bool {
        guard let peer else { return true }
        return peer.expiresAt > .now
            && peer.problem(trusting: certificates.current.authorities, []) == nil
    }
}
