import TenonCore
import TenonWire

/// The part that a gateway plays for its keyspace.
package enum GatewayRole: Sendable {
    case active(EtcdService)
    /// Another gateway is active.
    case standby(url: String)
    case waiting(reason: String)
}

/// The sockets of a gateway, as its ``Candidate`` uses them.
package protocol GatewayFront: Sendable {
    /// Takes the current role, also repeatedly.
    func adopt(_ role: GatewayRole)
    /// Tests the path to the active gateway. Returns whether that gateway takes connections.
    func probe(_ url: String) async -> Bool
    /// Begins to drain the connections from these addresses; all connections for none.
    func drain(from peers: Set<String>)
}

/// Decides when a gateway claims the keyspace. A wrong decision costs time, but never data.
struct Succession {
    /// The number of looks without a pulse after which the owner counts as dead. Looks fail during
    /// an outage of the cluster, so such an outage deposes nobody.
    static let silentLooksMax = 10
    /// The same number for an owner that also takes no connection.
    static let unreachableLooksMax = 4
    static let lookInterval = Duration.milliseconds(250)
    /// The time from the start of a pulse in which no standby claims. It allows for slow clocks.
    static let calmAfterPulse = lookInterval * unreachableLooksMax * 9 / 10

    private let own: (url: String, process: UInt64)
    private var versions: [Timestamp?] = []
    private var silentLooks = 0

    init(url: String, process: UInt64) { own = (url, process) }

    /// Takes a look at the rows `owner` and `pulse`. Returns nil if the gateway shall claim.
    mutating func look(at owner: OwnerRow, versions new: [Timestamp?], isReachable: Bool = true)
        -> GatewayRole?
    {
        let isFirstLook = versions.isEmpty
        (silentLooks, versions) = (new == versions ? silentLooks + 1 : 0, new)
        switch owner {
        case .nobody: return nil
        case .migration:
            return .waiting(
                reason: "a migration has closed the keyspace: see tenon-gateway migrate, "
                    + "or complete `tenon-gateway snapshot restore`")
        case .gateway(let url, let process):
            let looksMax = isReachable ? Self.silentLooksMax : Self.unreachableLooksMax
            if process == own.process || silentLooks >= looksMax { return nil }
            guard url == own.url else { return .standby(url: url) }
            // At the start, the owner with this address is the gateway's previous process.
            return isFirstLook
                ? nil : .waiting(reason: "another gateway advertises \(url): change --advertise")
        }
    }
}

/// One of the gateways of a keyspace. It serves while it is the owner, and otherwise stands by.
package final class Candidate: Sendable {
    private struct State {
        var mayClaim = true
        var isStopped = false
        var service: EtcdService?
        /// The gateway for which this one stands by.
        var activeURL: String?
        var lastProbe: (url: String, isReachable: Bool)?
        /// The requests for a drain that the last look at the roster has found.
        var drains: [Bytes: Set<String>] = [:]
    }

    private static let lookInterval = Succession.lookInterval
    private static let pulseInterval = Duration.milliseconds(500)

    private let rows: ClusterRows
    private let sideRows: ClusterRows
    private let roster: Roster
    private let url: String
    private let process = UInt64.random(in: 0 ... .max)
    private let settings: ExecutorSettings
    private let front: any GatewayFront
    private let state = Locked(State())

    /// - Parameter sideRows: the keyspace through a second client, for long reads.
    package init(
        _ rows: ClusterRows, sideRows: ClusterRows, url: String, _ settings: ExecutorSettings,
        _ front: any GatewayFront
    ) {
        (self.rows, self.url, self.settings, self.front) = (rows, url, settings, front)
        self.sideRows = sideRows
        roster = Roster(rows, url: url)
    }

    /// Runs until ``stop()``.
    package func run() async {
        // A failed announcement is repeated, and the looks report the same failure.
        async let _ = Self.every(Roster.interval) { try? await self.roster.announce() }
        async let _ = Self.every(Self.lookInterval) { await self.probe() }
        var succession = Succession(url: url, process: process)
        while !state.withLock({ $0.isStopped }), !Task.isCancelled {
            do {
                try await look(&succession)
            } catch {
                front.adopt(.waiting(reason: "\(error)"))
            }
            if !state.withLock({ $0.isStopped }) { try? await Task.sleep(for: Self.lookInterval) }
        }
    }

    /// Leaves all further terms to other gateways.
    package func retire() { state.withLock { $0.mayClaim = false } }

    /// Asks the active gateway to drain the connections from these addresses; all for none.
    /// Returns false if the request has failed.
    package func requestDrain(of peers: [String]) async -> Bool {
        (try? await roster.requestDrain(of: peers)) != nil
    }

    /// Lets ``run()`` answer the accepted requests, hand the keyspace over, and return.
    package func stop() {
        state.withLock { state in
            state.isStopped = true
            state.service?.stop()
        }
    }

    private func look(_ succession: inout Succession) async throws {
        let found = try await rows.read([RowKey.owner.prefix, RowKey.pulse.prefix], at: nil).values
        let owner = try found[0].map { try OwnerRow(decoding: $0.bytes) } ?? .nobody
        let role = state.withLock { state in
            let probe = state.lastProbe?.url == state.activeURL ? state.lastProbe : nil
            let role = succession.look(
                at: owner, versions: found.map { $0?.version },
                isReachable: probe?.isReachable ?? true)
            state.activeURL = if case .standby(let url) = role { url } else { nil }
            return role
        }
        if let role { return front.adopt(role) }
        guard state.withLock({ $0.mayClaim }) else { return }
        let bound = BoundRows(rows)
        guard let tenure = try await claim(bound, after: found) else { return }
        try await serve(tenure, sideRows: bound.reading(through: sideRows))
    }

    /// Returns nil if `owner` or `pulse` has changed since the look. A standby then keeps its relays.
    private func claim(_ rows: some RowStore, after found: [StoredValue?]) async throws -> Tenure? {
        let same: [Condition] = found.map { $0.map { .version($0.version) } ?? .absent }
        do {
            return try await Tenure(
                claiming: rows, as: .gateway(url: url, process: process), if: same[0],
                pulse: same[1])
        } catch {
            guard error as? KeyspaceProblem == .replaced else { throw error }
            return nil
        }
    }

    private func probe() async {
        guard let url = state.withLock({ $0.activeURL }) else { return }
        let isReachable = await front.probe(url)
        state.withLock { $0.lastProbe = (url, isReachable) }
    }

    private func serve(_ tenure: Tenure, sideRows: some RowStore) async throws {
        let service = EtcdService()
        state.withLock { state in
            state.service = service
            if state.isStopped { service.stop() }
        }
        // The executor notices by itself if the tenure has ended.
        async let _ = Self.every(Self.pulseInterval) {
            let start = ContinuousClock.now
            guard (try? await tenure.pulse()) != nil else { return }
            service.unchallengedUntil.withLock { $0 = start + Succession.calmAfterPulse }
        }
        async let _ = Self.every(Self.pulseInterval) { try? await self.readRoster(for: service) }
        async let _ = Self.every(BatchExecutor.tickInterval) { service.wake() }
        let executor = try await BatchExecutor(
            tenure, service, url: url, settings, sideRows: sideRows)
        try await readRoster(for: service)
        front.adopt(.active(service))
        try await executor.run()
        try await tenure.resign()
        front.adopt(.waiting(reason: "the gateway is stopping"))
    }

    private func readRoster(for service: EtcdService) async throws {
        let (urls, drains) = try await roster.read()
        service.members.withLock { $0 = urls }
        let known = state.withLock { exchange(&$0.drains, with: drains) }
        for (key, peers) in drains where known[key] != peers { front.drain(from: peers) }
    }

    /// Repeats `body` until the task is cancelled.
    private static func every(_ interval: Duration, _ body: @Sendable () async -> Void) async {
        repeat { await body() } while (try? await Task.sleep(for: interval)) != nil
    }
}
