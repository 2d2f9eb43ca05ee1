import TenonCore
import TenonWire

/// The part that a gateway plays for its keyspace.
package enum GatewayRole: Sendable {
    case active(EtcdService)
    /// Another gateway is active.
    case standby(url: String)
    case waiting(reason: String)
}

/// Decides when a gateway claims the keyspace. A wrong decision costs time, but never data.
struct Succession {
    /// The number of looks without a pulse after which the owner counts as dead. Looks fail during
    /// an outage of the cluster, so such an outage deposes nobody.
    static let silentLooksMax = 10

    private let own: (url: String, process: UInt64)
    private var versions: [Timestamp?] = []
    private var silentLooks = 0

    init(url: String, process: UInt64) { own = (url, process) }

    /// Takes a look at the rows `owner` and `pulse`. Returns nil if the gateway shall claim.
    mutating func look(at owner: OwnerRow, versions new: [Timestamp?]) -> GatewayRole? {
        let isFirstLook = versions.isEmpty
        (silentLooks, versions) = (new == versions ? silentLooks + 1 : 0, new)
        switch owner {
        case .nobody: return nil
        case .migration:
            return .waiting(
                reason: "a migration has closed the keyspace: see tenon-gateway migrate")
        case .gateway(let url, let process):
            if process == own.process || silentLooks >= Self.silentLooksMax { return nil }
            guard url == own.url else { return .standby(url: url) }
            // At the start, the owner with this address is the gateway's previous process.
            return isFirstLook
                ? nil : .waiting(reason: "another gateway advertises \(url): change --advertise")
        }
    }
}

/// One of the gateways of a keyspace. It serves while it is the owner, and otherwise stands by.
package final class Candidate: Sendable {
    private static let lookInterval = Duration.milliseconds(250)
    private static let pulseInterval = Duration.milliseconds(500)
    /// The time between two announcements of a gateway, and their lifetime.
    private static let memberInterval = Duration.seconds(5)
    private static let memberLifetime = TimeSpan.seconds(60)
    private static let membersMax = 64

    private let rows: any RowStore
    private let url: String
    private let process = UInt64.random(in: 0 ... .max)
    private let settings: ExecutorSettings
    private let adopt: @Sendable (GatewayRole) -> Void
    private let state = Locked<(isStopped: Bool, service: EtcdService?)>((false, nil))

    /// - Parameter adopt: gets the current role, also repeatedly.
    package init(
        _ rows: ClusterRows, url: String, _ settings: ExecutorSettings,
        adopt: @escaping @Sendable (GatewayRole) -> Void
    ) {
        (self.rows, self.url, self.settings, self.adopt) = (rows, url, settings, adopt)
    }

    /// Runs until ``stop()``.
    package func run() async {
        // A failed announcement is repeated, and the looks report the same failure.
        async let _ = Self.every(Self.memberInterval) { _ = try? await self.announce() }
        var succession = Succession(url: url, process: process)
        while !state.withLock({ $0.isStopped }), !Task.isCancelled {
            do {
                let found = try await rows.read(
                    [RowKey.owner.prefix, RowKey.pulse.prefix], at: nil
                )
                .values
                let owner = try found[0].map { try OwnerRow(decoding: $0.bytes) } ?? .nobody
                if let role = succession.look(at: owner, versions: found.map { $0?.version }) {
                    adopt(role)
                } else {
                    try await serve(if: found[0].map { .version($0.version) } ?? .absent)
                }
            } catch {
                adopt(.waiting(reason: "\(error)"))
            }
            try? await Task.sleep(for: Self.lookInterval)
        }
    }

    /// Lets ``run()`` finish its batch, hand the keyspace over, and return.
    package func stop() {
        state.withLock { state in
            state.isStopped = true
            state.service?.stop()
        }
    }

    private func serve(if condition: Condition) async throws {
        let tenure = try await Tenure(
            claiming: rows, as: .gateway(url: url, process: process), if: condition)
        let service = EtcdService()
        state.withLock { state in
            state.service = service
            if state.isStopped { service.stop() }
        }
        // The executor notices by itself if the tenure has ended.
        async let _ = Self.every(Self.pulseInterval) {
            try? await tenure.pulse()
            try? await self.listMembers(for: service)
        }
        async let _ = Self.every(BatchExecutor.tickInterval) { service.wake() }
        let executor = try await BatchExecutor(tenure, service, url: url, settings)
        try await listMembers(for: service)
        adopt(.active(service))
        try await executor.run()
        try await tenure.resign()
        adopt(.waiting(reason: "the gateway is stopping"))
    }

    private func announce() async throws {
        let key = RowKey.member.key(name: Bytes(url))
        _ = try await rows.write(
            [
                .putExpiring(key: key, value: RowKey.present, lifetime: Self.memberLifetime),
                QuotaReserve.request,
            ], if: [])
    }

    private func listMembers(for service: EtcdService) async throws {
        let page = try await rows.scan(
            from: RowKey.member.prefix, to: RowKey.member.end, limit: Self.membersMax, at: nil)
        let urls = page.rows.compactMap { $0.key.dropping(RowKey.prefixBytes).text }
        service.members.withLock { $0 = Set(urls + [url]).sorted() }
    }

    /// Repeats `body` until the task is cancelled.
    private static func every(_ interval: Duration, _ body: @Sendable () async -> Void) async {
        repeat { await body() } while (try? await Task.sleep(for: interval)) != nil
    }
}
