internal import TenonCore

extension ScenarioCatalogue {
    /// Transfers that share the locks of a few accounts (Rule S14).
    static let payday = Scenario(
        name: "payday",
        summary: "Transfers that share the locks of hot accounts, while nodes fail.",
        mix: FaultMix(
            weights: [
                (.crash, 4), (.powerCut, 3), (.powerCutAll, 1), (.isolate, 4), (.cutPair, 2),
                (.oneWay, 1), (.handOver, 4), (.resetClients, 2), (.loss, 2), (.pause, 1),
                (.clockDrift, 2), (.split, 2), (.move, 2),
            ],
            lasts: .milliseconds(100)...(.seconds(2))),
        spareCount: 1, tabletCount: 3, workloads: [PaydayWorkload.name], operationsPerSecond: 400)
}
