internal import TenonCore
internal import TenonWire

/// A version for several reads, with the history that has issued it.
///
/// After a forced promotion or a recovery, the abandoned nodes can still issue versions. The new
/// primary has the same numbers, and cannot tell them from its own (Rules B10, C14).
struct FixedInstant {
    let version: Version
    private let cluster: ClusterID?
    private let epoch: Epoch?

    /// Takes a version that `client` has just received.
    init(_ version: Version, from client: TenonClient) {
        let directory = client.loop.directory
        self.version = version
        cluster = directory?.cluster
        epoch = directory?.epoch
    }

    /// Whether all answers so far have come from the history of the version.
    func isKept(by client: TenonClient) -> Bool {
        let directory = client.loop.directory
        return cluster == directory?.cluster && epoch == directory?.epoch
    }

    /// Returns the result of reads at the version.
    ///
    /// - Throws: ``TenonError/Kind/historyGone`` if another history may have answered.
    func read<Result>(with client: TenonClient, _ body: (Version) async throws -> Result)
        async throws -> Result
    {
        let result = try await body(version)
        guard isKept(by: client) else {
            throw TenonError(
                .historyGone, .notApplied,
                "a promotion or a recovery has ended the snapshot: read the keys again")
        }
        return result
    }
}
