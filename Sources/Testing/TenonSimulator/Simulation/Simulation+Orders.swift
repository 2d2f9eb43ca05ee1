internal import TenonCore

/// The orders at the start of a run, and the check that all orders end.
extension Simulation {
    /// The time after all faults within which the last order ends. A sick node must first recover.
    private static let ordersBound = TimeSpan.seconds(90)

    /// Gives the orders and imports the data that the scenario needs from the start.
    func prepare(for scenario: Scenario) {
        let setting = scenario.setting
        if scenario.readsByLease { injector.useLeases() }
        if setting[.balanceAbove] != nil { injector.allowLoadSplits() }
        if scenario.acknowledgement != .majority { injector.ask(scenario.acknowledgement) }
        if scenario.hasLocalReads { injector.askForLocalReads() }
        if setting[.cities] != nil, scenario.mix.sites.count >= 3 {
            injector.surviveCities(replicas: 3)
        }
        if let delay = setting[.deadMilliseconds] { injector.repair(after: .milliseconds(delay)) }
        if let size = setting[.ballastKibibytes] { injector.importer.orderBallast(kibibytes: size) }
    }

    /// Checks that each accepted order ends after the faults, unless it lacks a node (Rule R7).
    func checkEnd(of placement: PlacementChecker) {
        guard !pass(atMost: Self.ordersBound, until: { placement.unfinishedWork == nil }) else {
            return
        }
        fail(.movesEnd, "after all faults, \(placement.unfinishedWork ?? "")")
    }
}
