internal import TenonCore

/// The scenarios in which two mechanisms meet all the time.
extension ScenarioCatalogue {
    /// The other cities are far away, so a joint configuration lasts long enough to meet a lift.
    static let lifts = Scenario(
        name: "lifts", summary: "A rule of acknowledgement that is lifted while voters change.",
        mix: FaultMix(
            weights: [
                (.move, 10), (.split, 4), (.cutSite, 3), (.slowNode, 2), (.crash, 2),
                (.handOver, 1),
            ],
            gapMax: .milliseconds(600), lasts: .milliseconds(200)...(.milliseconds(1_500)),
            sites: [[1, 2, 3], [4, 6], [5]]),
        nodeCount: 5, spareCount: 1, tabletCount: 2, operationsPerSecond: 40,
        acknowledgement: .city,
        localities: [
            "city=a,dc=a1", "city=a,dc=a2", "city=a,dc=a3", "city=b,dc=b1", "city=c,dc=c1",
            "city=b,dc=b2",
        ]
    ).with(Setting([.liftMilliseconds: 600, .roundTripMilliseconds: 150]))

    /// The gets of the ledger meet in batches, and a ``GateTester`` sends batches of its own.
    static let batches = Scenario(
        name: "batches", summary: "Batches that meet locks, borders and closed keyspaces.",
        mix: FaultMix(
            weights: [(.slowNode, 6), (.handOver, 3), (.crash, 2), (.isolate, 2), (.loss, 2)],
            gapMax: .seconds(1), lasts: .milliseconds(100)...(.seconds(1))),
        tabletCount: 2, workloads: [LedgerWorkload.name], operationsPerSecond: 600,
        span: .seconds(10), hasGateTester: true
    ).with(Setting([.batchMilliseconds: 10]))

    /// The node that has exposed a copy by hearsay restarts during a later fault.
    static let hearsay: Scenario = {
        var mix = FaultMix(
            weights: [(.rollBack, 1)], gapMax: .milliseconds(500),
            lasts: .milliseconds(500)...(.seconds(2)))
        mix.hidesCopies = true
        return Scenario(
            name: "hearsay", summary: "Old folders that meet only the nodes that were away.",
            mix: mix, operationsPerSecond: 40)
    }()

    /// A retry that succeeds would hide a wrong "not applied", so many calls make one attempt.
    static let doubts: Scenario = {
        var scenario = merges
        scenario.name = "doubts"
        scenario.summary = "Writes whose answers are lost while their tablets split and merge."
        scenario.mix.weights = [(.resetClients, 8), (.pause, 4), (.powerCut, 3), (.handOver, 1)]
        (scenario.mix.gapMax, scenario.span) = (.milliseconds(400), .seconds(10))
        scenario.workloads = [LedgerWorkload.name, RegisterScript.name]
        return scenario.with(Setting([.mergeMilliseconds: 200, .singleAttempts: 30]))
    }()
}
