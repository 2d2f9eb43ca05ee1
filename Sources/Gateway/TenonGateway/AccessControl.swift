import NIOCore
import TenonClient
import TenonCore
import TenonEtcd
import TenonSecurity
import TenonText
import TenonWire

/// Asks the cluster for the rights of clients, and closes a connection whose rights have changed.
struct AccessControl: Sendable {
    private static let checkInterval = Duration.seconds(3)
    /// The time after a question for which its answer counts.
    private static let validity = TimeAmount.seconds(10)

    private static let nameless = EtcdError(
        .permissionDenied,
        "\(EtcdError.denied): the certificate names no principal of letters, digits, - and _: "
            + "see --trusted-ca-file and --principal of `tenon-gateway serve`")

    let certificates: GatewayCertificates
    let client: TenonClient
    let keyspace: String
    let log: @Sendable (String) -> Void

    /// Completes `promise` with the permit of a client, and then guards its connection.
    func admit(
        _ chain: [Certificate], token: String, on line: ClientLine,
        _ promise: EventLoopPromise<Permit>
    )
        async
    {
        let shown = chain.isEmpty && !token.isEmpty ? nil : certificates.credential(of: chain)
        var credential = shown ?? .insecure
        credential.address = line.channel.remoteAddress?.ipAddress ?? ""
        if !token.isEmpty { credential.token = Bytes(token).sha256 }
        var timer = line.close(in: Self.validity)
        defer { timer.cancel() }
        let first: Clearance
        do {
            guard shown != nil || !token.isEmpty else {
                throw chain.isEmpty ? EtcdError.noUser : Self.nameless
            }
            first = try await client.clearance(of: credential, in: keyspace, isLogin: true)
            if first.principal.isEmpty, !token.isEmpty { throw EtcdError.invalidToken }
            guard !first.rules.isEmpty, certificates.trusts(chain) else { throw EtcdError.denied }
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
            guard now == first, certificates.trusts(chain) else { break }
        }
        line.close()
    }
}
