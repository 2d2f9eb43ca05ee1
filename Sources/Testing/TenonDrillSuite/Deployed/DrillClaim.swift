import FoundationEssentials
import Glibc
import TenonClient
import TenonCore
import TenonText
import TenonWire

/// The ownership of the temporary keyspace, which excludes other drills on all machines.
///
/// Only one creation of the keyspace can succeed. Its creator stores a record there before any
/// fault, and renews the record while it lives. The record never expires, because a killed drill
/// may have left its fault. Only a conditional write passes the record to another owner.
final class DrillClaim: Sendable {
    /// The description of a drill for a later run. Anybody who may write the keyspace can change
    /// it, so no text of it is ever run.
    struct Record: Codable, Sendable {
        var id = UUID().uuidString.lowercased()
        /// The user, host and process that has started the drill.
        var owner =
            "\(ProcessInfo.processInfo.userName)@\(ProcessInfo.processInfo.hostName), "
            + "process \(getpid())"
        var startedAt = Date().formatted(.iso8601)
        var lose: [String]
        var heal: String?
        /// The options `--switch-over` and `--lift`; nil in the record of an older release.
        var switchesOver: Bool?
        var lift: [String]?
        /// The name of a ``RecoveryDrill``, and the cluster that was the primary at its start.
        var recovery: String?
        var primary: String?
        /// Whether the fault, or an order of the drill, may be in force.
        var needsRepair = false
        /// A text that changes with each owner.
        var token = ""

        /// Returns the orders that the drill may have given. Their reversal only makes the cluster
        /// safer, so a forged record does no harm.
        func procedure(in directory: Directory) -> LossProcedure {
            let site = switchesOver == true ? (try? PlannedLoss(lose, in: directory))?.site : nil
            let lifts = directory.keyspaces.filter {
                $0.policy.acknowledgement != .majority
                    && ($0.name == TemporaryKeyspace.name || lift?.contains($0.name) == true)
            }
            return LossProcedure(site: site, lifts: lifts.map(\.name))
        }

        /// The message for a run that finds this record.
        var advice: String {
            let subject = recovery ?? "the loss of \(lose.joined(separator: " "))"
            var lines = [
                "another drill is running or unfinished: \(subject), started at \(startedAt) by "
                    + owner
            ]
            if let recovery, recovery != RecoveryDrill.Kind.undo.rawValue {
                lines.append(
                    "if it has ended, follow `tenon standby status`, and run `tenon drill finish`")
            } else if !needsRepair {
                lines.append("it needs no repair; if it has ended, run `tenon drill finish`")
            } else if let heal {
                lines.append("its repair is: \(heal)")
                lines.append(
                    "if it has ended, check this command, and give it to "
                        + "`tenon drill finish --heal COMMAND`")
            } else {
                lines.append("if it has ended, reconnect the nodes, and run `tenon drill finish`")
            }
            if needsRepair, let lift, !lift.isEmpty {
                lines.append("this also restores the rule of \(lift.joined(separator: ", "))")
            }
            return lines.map(TerminalText.field).joined(separator: "\n")
        }
    }

    /// The key of the record.
    static let key = Bytes(TemporaryKeyspace.prefix + "record")
    /// The message for a drop that does not end.
    static let dropAdvice =
        "\(TemporaryKeyspace.name) is still being dropped, which blocks the next drill. A drop "
        + "waits for the next round of each backup: start a stopped agent again, or give its "
        + "backup up with `tenon backup end NAME`. Without backups, see `tenon status`"
    private static let renewalPause = Duration.seconds(1)
    /// The time without a renewal after which a drill counts as ended. It outlasts an election.
    private static let silence = Duration.seconds(10)
    /// The longest wait for the end of a drop.
    private static let dropTime = Duration.seconds(60)

    private let client: TenonClient
    private let record: Record
    private let isTaken = Locked(false)
    /// The reason why the record must stay: the cluster has not recovered.
    private let damage = Locked<String?>(nil)

    private var keyspace: Keyspace { client.keyspace(TemporaryKeyspace.name) }

    private init(_ record: Record, _ client: TenonClient) {
        var record = record
        record.token = UUID().uuidString
        self.record = record
        self.client = client
    }

    /// Whether `tenon drill finish` has taken the record away.
    var isLost: Bool { isTaken.withLock { $0 } }

    /// Returns the record of a running or unfinished drill; nil if there is none.
    static func find(_ client: TenonClient) async throws -> (record: Record, version: Version)? {
        let name = TemporaryKeyspace.name
        guard try await client.describeAtLeader().keyspace(named: name)?.isDropped == false else {
            return nil
        }
        guard let value = try await client.keyspace(name).get(key),
            let record = try? JSONDecoder().decode(Record.self, from: Data(value.bytes.array))
        else {
            throw InputError(
                "the keyspace \(name) has no record of a drill: another drill is starting, or was "
                    + "killed before its fault; if it stays so, and the data is not yours, run "
                    + "`tenon keyspace drop \(name) --yes`")
        }
        return (record, value.version)
    }

    /// Throws if a drill is running or unfinished.
    static func requireNone(_ client: TenonClient) async throws {
        if let found = try await find(client) { throw InputError(found.record.advice) }
    }

    /// Runs a drill under a new claim, and cleans up in any case.
    static func holding(
        _ record: Record, _ settings: KeyspaceSettings, _ client: TenonClient,
        say: (String) -> Void, _ body: (DrillClaim) async throws -> DrillReport
    ) async throws -> DrillReport {
        try Task.checkCancellation()
        // A cancellation must not fall between the keyspace and its record.
        let claim = try await Task { try await make(record, settings, client) }.value
        let renewal = claim.startRenewing()
        defer { renewal.cancel() }
        do {
            var report = try await body(claim)
            if let note = await claim.cleanUp() { report.notes.append(note) }
            return report
        } catch {
            if let note = await claim.cleanUp() { say(note) }
            throw error
        }
    }

    /// Lets the keyspace and the record stay after the drill.
    func keep(because reason: String) { damage.withLock { $0 = reason } }

    /// Drops the keyspace, also after a cancellation. Returns a note if the keyspace stays.
    private func cleanUp() async -> String? {
        let name = TemporaryKeyspace.name
        if let damage = damage.withLock({ $0 }) {
            return "note: \(name) stays, because \(damage); repair it, and run `tenon drill finish`"
        }
        do {
            let isGone = try await Task { try await release() }.value
            return isGone ? nil : "note: \(Self.dropAdvice)"
        } catch {
            return "note: \(name) stays: \(error); then run `tenon drill finish`"
        }
    }

    /// Creates the keyspace and the record.
    static func make(_ record: Record, _ settings: KeyspaceSettings, _ client: TenonClient)
        async throws -> DrillClaim
    {
        let version: Timestamp
        do {
            version = try await client.direct(
                .createKeyspace(name: TemporaryKeyspace.name, settings))
        } catch {
            try await requireNone(client)
            throw error
        }
        let claim = DrillClaim(record, client)
        do {
            await client.awaitDirectory(version, on: try await client.describeAtLeader().nodes)
            try await claim.store(claim.record, if: .absent)
        } catch {
            _ = try? await client.direct(.dropKeyspace(name: TemporaryKeyspace.name))
            throw error
        }
        return claim
    }

    /// Takes a record over, unless its drill still renews it.
    static func inherit(_ record: Record, at version: Version, _ client: TenonClient) async throws
        -> DrillClaim
    {
        let isRenewed = try await Polling.holds(within: silence, every: renewalPause) {
            try await find(client)?.version != version
        }
        guard !isRenewed else {
            throw InputError("the drill still runs: wait for its end, or send it SIGTERM")
        }
        let claim = DrillClaim(record, client)
        try await claim.store(claim.record, if: .version(version))
        return claim
    }

    /// Renews the record until the returned task is cancelled.
    func startRenewing() -> Task<Void, any Error> {
        Task {
            while !isLost {
                try await Task.sleep(for: Self.renewalPause)
                try? await renew()
            }
        }
    }

    /// Writes the record again, with a new `needsRepair` if given. Throws unless this process
    /// still owns the record.
    func renew(needsRepair: Bool? = nil) async throws {
        while true {
            guard let value = try await keyspace.get(Self.key),
                var stored = try? JSONDecoder().decode(Record.self, from: Data(value.bytes.array)),
                stored.token == record.token
            else {
                isTaken.withLock { $0 = true }
                throw InputError("another process has changed or deleted the drill's record")
            }
            stored.needsRepair = needsRepair ?? stored.needsRepair
            do {
                return try await store(stored, if: .version(value.version))
            } catch let error as TenonError where error.kind == .conditionFailed {
                continue
            }
        }
    }

    /// Drops the keyspace with the record. Returns false if the nodes or a backup still keep it.
    ///
    /// - Throws: the refusal of the directory, for example under a hold or the two-person rule.
    func release() async throws -> Bool {
        try await renew(needsRepair: false)
        let version = try await client.direct(.dropKeyspace(name: TemporaryKeyspace.name))
        guard try await Self.awaitDrop(client, orderedAt: version, within: Self.dropTime) else {
            return false
        }
        // The next command may ask any node, whose copy of the directory can lag.
        let directory = try await client.describeAtLeader()
        await client.awaitDirectory(directory.version, on: directory.nodes)
        return true
    }

    /// Returns false if the keyspace is still being dropped after `limit`.
    ///
    /// - Parameter version: the version of the drop. Even the leader's copy can be older.
    static func awaitDrop(
        _ client: TenonClient, orderedAt version: Timestamp = .zero, within limit: Duration
    ) async throws -> Bool {
        try await Polling.holds(within: limit, every: ClusterHealth.pause) {
            let directory = try await client.describeAtLeader()
            return directory.version >= version
                && directory.keyspace(named: TemporaryKeyspace.name)?.isDropped != true
        }
    }

    private func store(_ record: Record, if condition: Condition) async throws {
        let value = Bytes(Array(try JSONEncoder().encode(record)))
        _ = try await keyspace.put(Self.key, value, if: condition)
    }
}
