internal import TenonClient
internal import TenonCore
internal import TenonText

/// The controls of a cluster in memory: its time and its faults.
public final class MemoryCluster: Sendable {
    /// The longest step of time. A hundred such steps still fit into the clocks.
    private static let stepMax = Duration.seconds(2 * 366 * 86_400)

    let client: TenonClient
    let world: MemoryWorld
    private let schedule: Locked<FaultSchedule>

    /// Starts the nodes and their client, which share a thread.
    init(_ layout: MemoryLayout, faults: Set<MemoryFault>, configuration: TenonClient.Configuration)
        async throws
    {
        let schedule = Locked(FaultSchedule(faults, seed: layout.seed))
        let world = MemoryWorld(seed: layout.seed)
        var configuration = configuration
        configuration.isInsecure = true
        configuration.eventLoopGroup = nil
        configuration.world = world
        // No node in memory is silent, so the client need not ask whether a node is alive.
        configuration.silenceBound = .seconds(3_600)
        configuration.retryPauseMin = .milliseconds(1)
        configuration.retryPauseMax = .milliseconds(10)
        if faults.contains(.rerunClosures) {
            configuration.rerunsClosure = { schedule.withLock { $0.draw(.rerunClosures) != nil } }
        }
        do {
            let endpoints = try await world.start(layout, schedule: schedule)
            client = try TenonClient(
                endpoints: endpoints.map { try Endpoint($0) }, configuration: configuration)
        } catch {
            await world.stop()
            throw error
        }
        self.schedule = schedule
        self.world = world
    }

    /// Lets the cluster's time pass without a wait, so that TTLs and leases end.
    ///
    /// The cluster acts as if all its machines had been frozen. It then runs for a quarter of a
    /// second beyond `duration`, to delete the expired values. The client's clock does not move.
    ///
    /// - Throws: A `TenonError` of the kind `invalid` for a duration below zero or above two years,
    ///   or `unavailable` after the end of the cluster.
    public func advanceTime(by duration: Duration) async throws {
        guard (.zero...Self.stepMax).contains(duration) else {
            throw TenonError(
                .invalid, .notApplied, "time cannot advance by \(duration): give 0 to two years")
        }
        await world.advanceTime(by: TimeSpan(duration))
        // The client learns the new time from the welcome of a new connection.
        _ = try await client.describe()
    }

    /// Runs `body` while no task meets a fault, for example to prepare or to check the data.
    @discardableResult
    public func withoutFaults<Result>(_ body: () async throws -> Result) async rethrows -> Result {
        schedule.withLock { $0.suspensions += 1 }
        defer { schedule.withLock { $0.suspensions -= 1 } }
        return try await body()
    }

    /// Returns how often a fault has happened so far.
    public func count(of fault: MemoryFault) -> Int { schedule.withLock { $0.hits(of: fault) } }

    /// Closes the client, frees the nodes, and gives the thread back.
    func stop() async {
        await client.shutdown()
        await world.stop()
    }
}
