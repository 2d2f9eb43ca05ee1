internal import TenonCore
internal import TenonWire

extension TenonClient {
    /// The cluster and the epoch to which a version belongs.
    ///
    /// After a forced promotion or a recovery, the abandoned nodes can still issue versions. Their
    /// successors have the same numbers, and cannot tell them from their own (Rules B10, C14).
    package struct History: Equatable, Sendable {
        fileprivate let cluster: ClusterID?
        fileprivate let epoch: Epoch?
    }

    /// The history that the client follows. It changes before the first data of another one arrives.
    package var history: History {
        let directory = loop.directory
        return History(cluster: directory?.cluster, epoch: directory?.epoch)
    }
}

/// A version for several reads, with the history that has issued it.
struct FixedInstant {
    let version: Version
    let history: TenonClient.History

    /// Takes a version that `client` has just received.
    init(_ version: Version, from client: TenonClient) {
        self.version = version
        history = client.history
    }

    /// Returns the result of reads at the version.
    ///
    /// - Throws: ``TenonError/Kind/historyGone`` if another history may have answered.
    func read<Result>(with client: TenonClient, _ body: (Version) async throws -> Result)
        async throws -> Result
    {
        let result = try await body(version)
        guard client.history == history else {
            throw TenonError(
                .historyGone, .notApplied,
                "a promotion or a recovery has ended the snapshot: read the keys again")
        }
        return result
    }
}
