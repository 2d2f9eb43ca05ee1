internal import TenonCore

extension ScenarioCatalogue {
    /// Transfers that share the locks of a few accounts (Rule S14).
    static let payday: Scenario = {
        var mix = FaultMix([
            (.crash, 4), (.powerCut, 3), (.powerCutAll, 1), (.isolate, 4), (.cutPair, 2),
            (.oneWay, 1), (.handOver, 4), (.resetClients, 2), (.loss, 2), (.pause, 1),
            (.clockDrift, 2), (.split, 2), (.move, 2),
        ])
        mix.lasts = .milliseconds(100)...(.seconds(2))
        var scenario = Scenario(
            "payday", "Transfers that share the locks of hot accounts, while nodes fail.", mix: mix)
        scenario.tabletCount = 3
        scenario.spareCount = 1
        scenario.workloads = [PaydayWorkload.name]
        scenario.operationsPerSecond = 400
        return scenario
    }()
}
