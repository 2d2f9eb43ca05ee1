internal import TenonCore

extension Check {
    /// Without faults, no leader loses its quorum, however full the lines are (Rule Q5).
    package static let fullLineKeepsLeaders = Check("a full line deposes no leader")
}

extension ScenarioCatalogue {
    static let fullLine = Scenario(
        name: "full-line", summary: "An import that fills the lines between the nodes.",
        mix: quiet,
        tabletCount: 2, operationsPerSecond: 60, span: .seconds(8)
    ).with(
        Setting([
            .lineKilobits: 8_000, .bufferMilliseconds: 1_000, .importBytes: 200_000,
            .segmentMebibytes: 16, .segments: 8, .memtableKibibytes: 4_096,
        ]))
}

/// The lines of a run.
extension Simulation {
    /// Gives each city a line, and begins an import that fills a line for about four seconds.
    /// Without cities, each node has a line.
    func layLines(of scenario: Scenario) {
        guard let kilobits = scenario.setting[.lineKilobits], kilobits > 0 else { return }
        let buffer = TimeSpan.milliseconds(scenario.setting[.bufferMilliseconds] ?? 20)
        for city in cluster.hosts.indices.map({ [$0 + 1] }) + scenario.mix.sites {
            SimulatedLine(from: city, in: cluster, kilobits: kilobits, buffer: buffer)
        }
        guard let valueBytes = scenario.setting[.importBytes], valueBytes > 0 else { return }
        injector.importer.order(mebibytes: max(1, kilobits / 4_000), valueBytes: valueBytes)
    }

    func checkLeaders(of scenario: Scenario) {
        guard scenario.name == ScenarioCatalogue.fullLine.name, injector.counts.isEmpty,
            case let count = Coverage.count(of: .leaderSteppedDownWithoutQuorum), count > 0
        else { return }
        fail(.fullLineKeepsLeaders, "leaders have stepped down \(count) times without a fault")
    }
}
