package import TenonClient
import TenonCore
package import TenonWire

/// Makes an empty cluster the standby of another one, or changes the settings of their pair.
package struct PairSetup {
    private let clusters: [(client: TenonClient, directory: Directory)]

    /// Whether the followers need a key.
    package var isEncrypted: Bool { clusters[0].directory.encryption != nil }

    /// Finds every reason to refuse the pair, and changes nothing.
    package init(primary: TenonClient, standby: TenonClient) async throws {
        let (first, second) = (
            try await primary.describeAtLeader(), try await standby.describeAtLeader()
        )
        clusters = [(primary, first), (standby, second)]
        try Self.require(first.cluster != second.cluster, "both addresses lead to one cluster")
        try Self.require(
            min(first.logic.inForce, second.logic.inForce) >= .safeDefaults,
            "a pair needs cluster version 7: see `tenon upgrade finish`")
        try Self.require(
            (first.encryption == nil) == (second.encryption == nil),
            "only one of the clusters is encrypted: run `tenon key enable` on the other")
        for (own, other) in [(first, second), (second, first)] where own.pairing?.isPaired == true {
            try Self.require(
                own.pairing?.partner == other.cluster,
                "cluster \(own.cluster) has another partner: see `tenon standby remove`")
        }
        if let partner = second.pairing, partner.isPaired {
            // Without a record, the first cluster would begin as a second primary.
            try Self.require(
                first.pairing?.isPaired == true || partner.role == .standby,
                "the cluster in --to is the primary: give it as --endpoints, with a new standby")
            return
        }
        try Self.require(
            first.pairing?.role ?? .primary == .primary,
            "the cluster in --endpoints is not the primary: see `tenon standby status`")
        try Self.require(
            try await Self.isEmpty(standby, second),
            "the standby must be a new cluster, but the one in --to has data")
    }

    private static func require(_ condition: Bool, _ problem: String) throws {
        guard condition else { throw BackupError(.refused, problem) }
    }

    /// The directory and the follower check this again, for a principal without rights for data.
    private static func isEmpty(_ client: TenonClient, _ directory: Directory) async throws -> Bool
    {
        let own = directory.keyspaces.filter { !$0.id.isSystem }
        guard own.allSatisfy({ $0.id == .default }) else { return false }
        guard let keyspace = own.first else { return true }
        do throws(TenonError) {
            return try await client.keyspace(keyspace.name).firstItems(of: ScanRange(), limit: 1)
                .items.isEmpty
        } catch {
            guard error.kind == .denied else { throw error }
            return true
        }
    }

    /// Gives both clusters their records. The standby comes first, because it may refuse.
    package func run(follower: String, recipient: RecoveryRecipient?) async throws {
        let term = max(clusters[0].directory.pairing?.term ?? 0, 1)
        for (own, other) in [(1, 0), (0, 1)] {
            let partner = clusters[other].directory
            var pairing = Pairing(
                own == 0 ? .primary : .standby, term: term - UInt32(own),
                partner: partner.cluster, at: partner.endpointsForPartner,
                follower: follower)
            pairing.recipient = recipient
            let client = clusters[own].client
            _ = try await client.describe(notBefore: client.direct(.standby(.pair(pairing))))
        }
    }
}
