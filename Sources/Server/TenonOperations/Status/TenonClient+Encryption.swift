package import TenonClient
import TenonCore
package import TenonWire

extension TenonClient {
    /// The time between two requests for the status. Nodes do not announce their progress.
    private static let encryptionPace = Duration.milliseconds(200)

    /// Gives an order, and waits until the answering nodes have carried it out.
    ///
    /// - Returns: the last report, which names the nodes that are silent or too slow for `patience`.
    /// - Throws: an error with the outcome `unknown` if no report of the committed order arrives.
    package func changeKeys(
        _ order: KeyOrder, patience: Duration, progress: (EncryptionReport) -> Void = { _ in }
    ) async throws -> EncryptionReport {
        let version = try await direct(.key(order))
        let deadline = ContinuousClock.now + patience
        while ContinuousClock.now < deadline + .seconds(10) {
            // The leader can still have the directory from before the order.
            if let directory = try? await describeAtLeader(), directory.version >= version,
                let plan = directory.encryption, let status = try? await StatusReport(asking: self)
            {
                let report = EncryptionReport(plan, status.nodes)
                guard report.isBusy, ContinuousClock.now < deadline else { return report }
                progress(report)
            }
            try await Task.sleep(for: TenonClient.encryptionPace)
        }
        throw TenonError(
            .unavailable, .unknown,
            "the order is committed, but its progress is unknown: see `tenon key status`")
    }
}
