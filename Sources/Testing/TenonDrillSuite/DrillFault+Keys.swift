import TenonClient
import TenonCore
import TenonDrills
import TenonFolders
import TenonLocalCluster
import TenonOperations
import TenonSecurity
import TenonWire

/// Changes of the keys for encryption at rest, under load.
extension DrillFault {
    /// Replaces all data keys and the master key while `absent` is down.
    /// Afterwards, each node must start without the old keys, and no file may show a canary.
    func rotateKeys(without absent: LocalCluster.Node) async throws -> FaultObservation {
        let (nodes, begin) = (cluster.layout.nodes, DrillClock.now)
        let master = TrialMasterKey(in: cluster.directory)
        let canary = Bytes.random(count: 12).hexadecimalText
        try await session.keyspace.put(canary, canary)
        var seen = FaultObservation(problems: try await change(.enable(.aes256GCM)))
        // Meanwhile, the load fills tables under the keys that will be replaced.
        try await Task.sleep(for: plan.duration)
        let oldKeys = try nodes.map(cluster.diskKeys)
        try await end([absent])
        try await Task.sleep(for: plan.duration)
        try master.add()
        seen.problems += try await change(.rotate(keyspace: nil), without: absent)
        seen.problems += try await change(.rewrap, without: absent)
        try start([absent])
        try await awaitWhole()
        let revision = try await session.probe.client.describeAtLeader().encryption?.revision
        try await until("all nodes have new keys") { statuses in
            statuses.allSatisfy { $0?.encryption?.revision == revision }
        }
        try master.destroyOldKeys()
        for (node, old) in zip(nodes, oldKeys) {
            try await cluster.restart([node])
            try await awaitWhole()
            if try !old.isDisjoint(with: cluster.diskKeys(of: node)) {
                seen.problems.append("\(node.name) keeps an old key")
            }
        }
        seen.problems += try await complaints(about: canary)
        seen.endedAt = DrillClock.now
        seen.found =
            "\(oldKeys.joined().count) data keys and the master key are replaced after "
            + "\(DrillClock.now.since(begin).seconds) s"
        return seen
    }

    /// Gives an order. Returns a problem unless exactly the running nodes carry it out.
    private func change(_ order: KeyOrder, without absent: LocalCluster.Node? = nil) async throws
        -> [String]
    {
        let report = try await cluster.withClient {
            try await $0.changeKeys(order, patience: .seconds(120))
        }
        let isRight = report.unfinished.map(\.node.name) == (absent.map { [$0.name] } ?? [])
        return isRight ? [] : ["after \(order): \(report.summary)"]
    }

    private func complaints(about canary: String) async throws -> [String] {
        let isKept = try await session.keyspace.get(canary)?.text == canary
        // The search takes seconds, in which the load needs the threads of the executor.
        let (search, folder) = (CanarySearch(canary), cluster.directory)
        let files = try await BackgroundThread.value { try search.files(in: folder) }
        return (isKept ? [] : ["the canary is lost"]) + files.map { "\($0) shows the canary" }
    }
}
