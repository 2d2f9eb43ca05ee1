package import TenonClient
import TenonCore
package import TenonWire

extension TenonClient {
    /// The time between two requests for the status. Nodes do not announce their progress.
    private static let encryptionPace = Duration.milliseconds(200)

    /// The longest wait for a check of the master keys. A key command may take 30 s.
    private static let checkPatience = Duration.seconds(35)

    /// Lets the nodes try their master keys now (Rule K5).
    ///
    /// - Returns: the report, and the names of the answering nodes whose check has not ended.
    package func checkMasterKeys() async throws -> (report: EncryptionReport, late: [String]) {
        let before = try await StatusReport(asking: self)
        let able = before.nodes.filter { $0.status?.masterKey != nil }.map(\.node)
        let deadline = ContinuousClock.now + TenonClient.checkPatience
        let results = await askEach(able) { node throws(TenonError) -> NodeStatus? in
            var answer = ByteReader(try await self.ask(.checkMasterKey, of: node.id))
            let goal = (try? answer.uint64()) ?? .max
            while ContinuousClock.now < deadline,
                (try? await Task.sleep(for: TenonClient.encryptionPace)) != nil
            {
                let status = try await self.status(of: node.id)
                if status.masterKey?.checks ?? 0 >= goal { return status }
            }
            return nil
        }
        let checked = results.compactMap { try? $0.get() }
        let nodes = before.nodes.map { old in
            let status = checked.first { $0.node == old.node.id } ?? old.status
            return StatusReport.Node(node: old.node, status: status, problem: old.problem)
        }
        let late = able.filter { node in !checked.contains { $0.node == node.id } }
        return (EncryptionReport(before.encryption.plan, nodes), late.map(\.name))
    }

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
