import TenonCore
import TenonRecovery
import TenonSimulator
import TenonWire

/// The steps of an operator after a disaster.
extension SimulatedCluster {
    /// Stops all nodes, and recovers the folder of `survivor` alone. Gives up tablets without a copy.
    @discardableResult
    func recover(from survivor: Int) throws -> RecoveryPlan {
        for node in 1...hosts.count where host(node).isRunning { crash(node) }
        heal()
        let disk = host(survivor).disk
        let report = try SurvivorReport.read(
            SimulatedHost.directory, fileSystem: disk, log: options.log, masterKey: keyService)
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: [report], lost: report.directory.nodes.map(\.name).filter { $0 != report.name },
            lostAt: wallTime, abandoned: Set(report.directory.tablets.map(\.id)), using: &generator)
        _ = try FolderRecovery.apply(
            plan, to: SimulatedHost.directory, fileSystem: disk, log: options.log,
            masterKey: keyService)
        return plan
    }

    /// Whether the directory fulfils a condition within a minute.
    func directoryComes(to isReached: (Directory) -> Bool) -> Bool {
        run(within: .seconds(60), every: .milliseconds(100)) { directory.map(isReached) ?? false }
    }
}
