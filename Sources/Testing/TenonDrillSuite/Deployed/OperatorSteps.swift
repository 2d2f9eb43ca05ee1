import TenonClient
import TenonCore
import TenonOperations
import TenonText
import TenonWire

/// Gives the orders of a ``LossProcedure``, waits for their effect, and reverses them.
///
///     sudden loss                    fault ─▶ lift ─▶ repair ─▶            rule
///     switch-over   drain ─▶ lift ─▶ fault ─────────▶ repair ─▶ undrain ─▶ rule
///
/// The reversal reads the directory, so it also works after a part of the orders.
struct OperatorSteps: Sendable {
    /// The longest time for an order, and for a lift to reach all tablets.
    private static let orderPatience = Duration.seconds(60)
    /// The longest wait for a second person.
    private static let approvalPatience = Duration.seconds(600)

    let procedure: LossProcedure
    let drill: DeployedDrill
    let client: TenonClient

    private var names: String { procedure.lifts.joined(separator: ", ") }

    /// Waits until the two-person rule allows all lifts. Nobody can approve the lift of the
    /// temporary keyspace before its creation.
    func awaitApprovals() async throws {
        var asked: String?
        try await wait("a lift is not approved", within: Self.approvalPatience) { directory in
            do throws(InputError) {
                try procedure.requireApprovals(for: client.certifiedName, in: directory, at: .now)
                return nil
            } catch {
                if asked != error.description { drill.say("the drill waits, because \(error)") }
                asked = error.description
                return asked
            }
        }
    }

    /// Moves the majorities out of the site, until it can be switched off. The lifts follow the
    /// drain, so that they last no longer than they must.
    func switchOver() async throws {
        guard let site = procedure.site else { return }
        let order = SiteOrder(.drainVoters, site)
        drill.progress("draining \(site) with its voters")
        let version = try await give(.forced(.site(order)))
        try await awaitSite(order, after: version) { $0.pending }
        try await lift()
        try await awaitSite(order, after: version) { $0.pending ?? $0.obstacles.first }
    }

    /// Lifts the rules, and waits until all tablets follow.
    func lift() async throws {
        guard !procedure.lifts.isEmpty else { return }
        drill.progress("lifting the rule of \(names)")
        for name in procedure.lifts { try await give(.alterKeyspace(name: name, .lift)) }
        try await wait("the rule is not lifted", within: Self.orderPatience) { directory in
            keyspaces(in: directory).first {
                $0.lift == nil || !directory.tabletsWithOtherRule(in: $0).isEmpty
            }.map { "a tablet of \($0.name) still has it" }
        }
    }

    /// Reverses all orders after the repair, and returns the whole cluster.
    ///
    /// - Throws: ``ClusterHealth/Degraded``, which also names the rules that may still be lifted.
    func reverse() async throws -> ClusterHealth {
        let limit = drill.recoveryTimeout
        guard procedure.site != nil || !procedure.lifts.isEmpty else {
            return try await ClusterHealth.awaitWhole(client, within: limit)
        }
        do {
            let order = procedure.site.map { SiteOrder(.undrain, $0) }
            var version = Timestamp.zero
            if let order { version = try await give(.site(order)) }
            _ = try await ClusterHealth.awaitWhole(client, within: limit)
            try await restoreRules(within: limit)
            if let order { try await awaitSite(order, after: version) { $0.pending } }
            return try await ClusterHealth.awaitWhole(client, within: limit)
        } catch {
            // One bad node must not keep a rule lifted. The directory refuses if writes would stop.
            let isBack = (try? await restoreRules(within: .seconds(5))) != nil
            throw ClusterHealth.Degraded(
                description: "\(error)"
                    + (isBack ? "" : "; the rule of \(names) may still be LIFTED"))
        }
    }

    private func restoreRules(within limit: Duration) async throws {
        guard !procedure.lifts.isEmpty else { return }
        try await wait("the rule has not returned", within: limit) { directory in
            var pending: String?
            for keyspace in keyspaces(in: directory) {
                if keyspace.lift != nil {
                    let rule = KeyspaceSettings(acknowledgement: keyspace.policy.acknowledgement)
                    do throws(TenonError) {
                        try await client.direct(.alterKeyspace(name: keyspace.name, rule))
                        drill.progress("restoring the rule of \(keyspace.name)")
                        pending = pending ?? "\(keyspace.name) is still lifted"
                    } catch {
                        pending = error.message
                    }
                } else if !directory.tabletsWithOtherRule(in: keyspace).isEmpty {
                    pending = pending ?? "voters of \(keyspace.name) in two sites must catch up"
                }
            }
            return pending
        }
    }

    private func keyspaces(in directory: Directory) -> [Directory.Keyspace] {
        directory.keyspaces.filter { !$0.isDropped && procedure.lifts.contains($0.name) }
    }

    /// Gives an order, also through an election, and returns its version.
    @discardableResult
    private func give(_ order: DirectoryOrder) async throws -> Timestamp {
        try Task.checkCancellation()
        // After a cancellation, the order could overtake its own reversal.
        return try await Task { try await client.direct(order, timeout: Self.orderPatience) }.value
    }

    private func awaitSite(
        _ order: SiteOrder, after version: Timestamp, pending: (SiteReport) -> String?
    ) async throws {
        let failure = "\(order.action.verb) \(order.arguments) is not finished"
        try await wait(failure, within: drill.recoveryTimeout) { directory in
            guard directory.version >= version else { return "the directory lacks the order" }
            let answers = try await ClusterHealth.statuses(of: directory.nodes, client)
            let down = Set(directory.nodes.map(\.id)).subtracting(answers.map(\.node))
            return pending(
                SiteReport(
                    order, in: directory.led(as: answers), down: down,
                    missing: MissingReplicas(directory, answers)))
        }
    }

    /// Waits until `pending` returns nil for the leader's directory.
    private func wait(
        _ failure: String, within limit: Duration, pending: (Directory) async throws -> String?
    ) async throws {
        var reason: String?
        try await Polling.holds(within: limit, every: ClusterHealth.pause) {
            do {
                reason = try await pending(client.describeAtLeader())
            } catch let error as TenonError where error.kind != .denied {
                reason = error.message
            }
            return reason == nil
        }
        if let reason { throw InputError("\(failure): \(reason)") }
    }
}
