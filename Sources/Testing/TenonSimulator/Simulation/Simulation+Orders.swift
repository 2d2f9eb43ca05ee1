internal import TenonCore
internal import TenonWire

/// The orders at the start of a run, and the check that all orders end.
extension Simulation {
    /// The time after all faults within which the last order ends. A sick node must first recover.
    private static let ordersBound = TimeSpan.seconds(90)

    /// Gives the orders and imports the data that the scenario needs from the start.
    func prepare(for scenario: Scenario) {
        let (setting, administrator) = (scenario.setting, injector.administrator)
        if scenario.readsByLease { administrator.useLeases() }
        if setting[.balanceAbove] != nil { administrator.allowLoadSplits() }
        if scenario.acknowledgement != .majority { administrator.ask(scenario.acknowledgement) }
        if scenario.hasLocalReads { administrator.askForLocalReads() }
        if setting[.cities] != nil, scenario.mix.sites.count >= 3 {
            administrator.surviveCities(replicas: 3)
        }
        if let delay = setting[.deadMilliseconds] {
            administrator.repair(after: .milliseconds(delay))
        }
        if let size = setting[.ballastKibibytes] { injector.importer.orderBallast(kibibytes: size) }
    }

    /// Waits for slow nodes to recover, if a city lacks a copy. They get no copies, and their
    /// verdict outlasts its cause by up to 40 s, or longer after a relapse (Rule R8).
    func awaitNodesForMissingCopies() {
        // The last fault can still lead to a verdict.
        _ = pass(atMost: .seconds(3)) { self.citiesWithoutCopy.isEmpty }
        _ = pass(atMost: Self.ordersBound) {
            let nodes = self.cluster.newestDescription?.repair.nodes ?? []
            return !nodes.contains { $0.troubles.contains(.slow) } || self.citiesWithoutCopy.isEmpty
        }
    }

    /// Checks that each accepted order ends after the faults, unless it lacks a node (Rule R7).
    func checkEnd(of placement: PlacementChecker) {
        guard !pass(atMost: Self.ordersBound, until: { placement.unfinishedWork == nil }) else {
            return
        }
        fail(.movesEnd, "after all faults, \(placement.unfinishedWork ?? "")")
    }
}
