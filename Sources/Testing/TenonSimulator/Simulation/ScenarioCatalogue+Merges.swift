internal import TenonCore

/// The scenarios in which a ``Merger`` changes the tablets all the time.
extension ScenarioCatalogue {
    static let merges = Scenario(
        name: "merges", summary: "Tablets that merge and split while nodes, links and disks fail.",
        mix: FaultMix(
            weights: [
                (.crash, 4), (.crashAll, 1), (.powerCut, 3), (.powerCutAll, 1), (.dieWriting, 4),
                (.isolate, 4), (.cutPair, 2), (.handOver, 3), (.resetClients, 2), (.loss, 2),
                (.diskStall, 1), (.diskFull, 1), (.clockJump, 1),
            ],
            lasts: .milliseconds(100)...(.milliseconds(1_500))),
        tabletCount: 2
    ).with(Setting([.mergeMilliseconds: 300]))

    static let mergedExports: Scenario = {
        var scenario = merges
        scenario.name = "merged-exports"
        scenario.summary = "Scans and exports of a range in which tablets split and merge."
        (scenario.tabletCount, scenario.span) = (1, .seconds(8))
        scenario.mix.gapMax = .seconds(4)
        scenario.workloads = [ExportWorkload.name]
        return scenario.with(Setting([.mergeMilliseconds: 200, .innerCuts: 1]))
    }()

    static let mergedLedgers: Scenario = {
        var scenario = merges
        scenario.name = "merged-ledgers"
        scenario.summary = "Transfers, watches and lifetimes over tablets that merge."
        scenario.tabletCount = 3
        scenario.workloads = [
            LedgerWorkload.name, BookingWorkload.name, PaydayWorkload.name,
            SumLifetimeWorkload.name,
        ]
        return scenario
    }()

    static let appends: Scenario = {
        var scenario = merges
        scenario.name = "appends"
        scenario.summary = "Appends beside scans, watches, backups, restores, splits and merges."
        scenario.mix.weights += [(.clockDrift, 4), (.oneWay, 6), (.slow, 4), (.handOver, 4)]
        (scenario.tabletCount, scenario.span) = (3, .seconds(8))
        scenario.workloads = [AppendWorkload.name]
        return scenario.with(
            Setting([.mergeMilliseconds: 600, .innerCuts: 1, .skewMilliseconds: 200]))
    }()

    static let instants: Scenario = {
        var scenario = appends
        scenario.name = "instants"
        scenario.summary = "Reads over tablets that split and merge, while the clocks disagree."
        (scenario.workloads, scenario.operationsPerSecond) = ([InstantWorkload.name], 700)
        return scenario.with(
            Setting([.mergeMilliseconds: 1_500, .innerCuts: 1, .skewMilliseconds: 200]))
    }()

    static let collectors: Scenario = {
        var scenario = merges
        scenario.name = "collectors"
        scenario.summary = "Transactions over many tablets, beside merges and an upgrade."
        scenario.mix.weights += [(.oneWay, 2), (.loss, 2), (.handOver, 2)]
        (scenario.tabletCount, scenario.operationsPerSecond) = (5, 400)
        scenario.workloads = [LedgerWorkload.name]
        return scenario.with(Setting([.mergeMilliseconds: 2_000, .upgradeMilliseconds: 1_000]))
    }()
}
