import ArgumentParser
import Logging
import TenonClient
import TenonServer
import TenonTerminal
import TenonWire

/// The start of a node with `--join-token` or `--join`. Before the node serves, this process asks
/// the directory to add the node, as a client.
extension Serve {
    /// The longest time for each request to the cluster.
    private static let tryTimeout = Duration.seconds(10)
    /// The time between two attempts to join.
    private static let pause = Duration.seconds(1)

    /// Joins the cluster, unless the node has already joined a cluster. Waits while the
    /// directory is unreachable.
    ///
    /// - Throws: ``Exit/notApplied`` if the directory refuses the node, or the exit code of a
    ///   ``ServerError`` if the data folder cannot be used.
    func joinCluster(_ settings: ServeSettings, _ logger: Logger) async throws {
        guard settings.isJoining else { return }
        do {
            var folder = try JoiningFolder(settings)
            guard !folder.isMember else { return }
            var configuration = TenonClient.Configuration()
            configuration.certificates = settings.certificateFolder
            configuration.isInsecure = settings.isInsecure
            try await withTenonClient(endpoints: folder.prepare(), configuration: configuration) {
                client in
                while try await !attemptJoin(&folder, client, logger) {
                    try await Task.sleep(for: Serve.pause)
                }
            }
        } catch let error as ServerError {
            Console.note("tenon: \(error)")
            throw error.exitCode
        } catch let error as TenonError {
            throw Exit.notApplied.reporting("cannot join: \(error.message)")
        }
    }

    /// Makes one attempt to join. Returns false if a later attempt may succeed.
    private func attemptJoin(
        _ folder: inout JoiningFolder, _ client: TenonClient, _ logger: Logger
    ) async throws -> Bool {
        do {
            let before = try await client.describe(timeout: Serve.tryTimeout)
            try folder.requireLogic(of: before)
            try folder.prepareKeys(for: before)
            try await client.direct(folder.order, timeout: Serve.tryTimeout)
            let directory = try await client.describe(timeout: Serve.tryTimeout)
            guard let node = folder.record(in: directory) else { return false }
            try folder.requireLogic(of: directory)
            try folder.join(as: node, directory)
            logger.info("joined cluster \(directory.cluster) as node \(node.id), \(node.name)")
            return true
        } catch let error as TenonError where Serve.isTemporary(error) {
            logger.warning("the cluster cannot be joined yet: \(error.message)")
            return false
        }
    }

    /// Whether a later attempt to join may succeed.
    private static func isTemporary(_ error: TenonError) -> Bool {
        [.unavailable, .overloaded, .diskFull].contains(error.kind)
    }
}
