package import TenonCore
package import TenonKeys
import TenonWire

/// Makes a former primary the standby of its promoted partner (Rule B11).
///
/// The cluster's values are compared with those that the partner had at its promotion. Each
/// difference is a lost write. The follower replaces them only after they are saved.
package struct FailBack {
    /// The last write of a key that only the former primary has.
    package struct LostWrite: Sendable {
        package let keyspace: String
        package let key: Bytes
        /// The value and its version; nil for a deletion.
        package let written: (value: Bytes, version: Timestamp)?
        /// The end of the value's TTL; nil for none.
        package let due: Timestamp?
        /// The value that the key had on the partner at its promotion; nil for none.
        package let kept: Bytes?
    }

    package private(set) var old: Side
    private var backup: PartnerBackup
    /// The record of the partner, from its backup.
    private let partner: Pairing

    /// Throws unless the partner's backup shows a higher term.
    package init(of old: Side, from location: any BackupTarget, keys: StoredKeys) async throws {
        self.old = old
        backup = try await PartnerBackup(of: old.pairing.partner, in: location, keys: keys)
        let newest = try await backup.newest()
        guard let partner = try await backup.settings(of: newest).pairing,
            partner.term > old.pairing.term
        else {
            throw BackupError(
                .refused,
                "the last round in \(location) shows no promotion of the partner: name the former "
                    + "primary in --endpoints, and see whether the partner's agent runs")
        }
        self.partner = partner
    }

    /// Stops the writes of the former primary.
    package mutating func fence() async throws { try await old.learn(from: partner) }

    /// Reports each lost write. Unless the cluster is fenced, it can get more.
    package func findLostWrites(_ report: (LostWrite) throws -> Void) async throws {
        guard old.pairing.role != .standby, !isPlanted(.failBackSavesNothing) else { return }
        let since = partner.takeover?.since ?? .zero
        let state = try await BackupState(in: backup.target) { windows in
            windows.first { $0.upperBound >= since }.map { max($0.lowerBound, since) }
        }
        for own in old.directory.keyspaces where !own.id.isSystem && !own.isDropped {
            let plan = state.plans.first { $0.keyspace.name == own.name }?.plan
            let differences = try await KeyspaceDifferences(
                of: own, in: old.client, at: nil,
                from: plan.map { StateReader($0, in: backup.target) })
            while let found = try await differences.next() {
                try report(
                    LostWrite(
                        keyspace: own.name, key: found.key,
                        written: found.own.map { ($0.record.value, $0.version) },
                        due: found.own?.record.due, kept: found.wanted?.value))
            }
        }
    }

    /// Lets the follower replace the lost writes, and waits until it has done so.
    package mutating func follow() async throws {
        if old.pairing.role == .deposed {
            try await old.take(.follow(term: partner.term, partner.takeover ?? Pairing.Takeover()))
        }
        guard old.pairing.role == .standby else {
            throw BackupError(.refused, "the cluster has the role \(old.pairing.role.name)")
        }
        try await old.awaitFollower { $0.readAt > .zero }
    }
}
