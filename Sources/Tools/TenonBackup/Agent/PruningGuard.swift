package import TenonCore
package import TenonWire

extension Catalog {
    /// Refuses a removal of rounds by hand that a hold or the two-person rule forbids (Rule H4).
    ///
    /// - Parameter present: the directory of a running cluster. If it is nil or of another cluster,
    ///   the safeguards of the last round decide.
    package func requireLeave(
        toKeep keep: TimeSpan, in target: any BackupTarget, by present: Directory?
    ) async throws {
        var safeguards = present?.cluster == cluster ? present?.safeguards : nil
        if safeguards == nil {
            guard manifests.last?.through == newest else {
                throw BackupError(
                    .refused,
                    "the last round is unreadable, and may have a legal hold: give newer --keys, or --endpoints"
                )
            }
            safeguards = try await manifests.last?.readSettings(from: target).safeguards
        }
        // The replaced values of a restored keyspace are only in the backup of its former cluster.
        for origin in present?.custody.origins ?? [] where origin.source.cluster == cluster {
            if let own = present?.safeguards[origin.keyspace] { safeguards?.keyspaces.append(own) }
        }
        if let obstacle = safeguards?.obstacle(toPruningAfter: keep) {
            throw BackupError(.refused, obstacle)
        }
    }
}
