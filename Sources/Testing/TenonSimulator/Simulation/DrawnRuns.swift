internal import TenonCore

/// Draws runs from seeds.
extension ScenarioCatalogue {
    /// The option `--scenario wide`: each seed draws a scenario, a setting and further faults.
    package static let wide = "wide"
    /// The option `--scenario plain`: the scenarios take turns, without drawn settings.
    package static let plain = "plain"
    /// The option `--scenario encrypted`: the usual runs, all with encryption and changing keys.
    package static let encrypted = "encrypted"

    /// The names that `--scenario` accepts, each with a summary.
    package static var names: [(name: String, summary: String)] {
        (all + unswept).map { ($0.name, $0.summary) }
            + [
                (wide, "Any of these in a drawn setting: sizes, manners of clients, more faults."),
                (plain, "All of these in turn, as they are."),
                (encrypted, "Any of these, while encryption is turned on and its keys change."),
            ]
    }

    /// Returns the run that `seed` draws, without running the simulation. Returns nil if there is
    /// no scenario `name`.
    ///
    /// Without a name, one seed in six draws a ``wide`` run, and one a run of `combined`. A
    /// quarter of the wide runs yield to `placement`. For the other seeds, the scenarios take turns.
    package static func run(seed: UInt64, named name: String? = nil) -> ReplayFile? {
        guard let name else {
            if seed % 6 == 5 { return CombinedDrawing.run(seed: seed) }
            if seed % 24 == 2 { return PlacementDrawing.run(seed: seed).perhapsEncrypted }
            return (seed % 3 == 2 ? wideRun(seed: seed) : run(turn(of: seed), seed))
                .perhapsEncrypted
        }
        switch name {
        case encrypted: return run(seed: seed)?.encrypted
        case CombinedDrawing.base.name: return CombinedDrawing.run(seed: seed)
        case PlacementDrawing.base.name: return PlacementDrawing.run(seed: seed)
        case wide: return wideRun(seed: seed)
        case plain: return run(all[Int(seed % UInt64(all.count))], seed)
        default: return scenario(named: name).map { run($0, seed) }
        }
    }

    /// Returns the scenario of a seed that draws no setting. The scenarios take turns over
    /// these seeds only, which are two of three.
    private static func turn(of seed: UInt64) -> Scenario {
        all[Int((seed / 3 * 2 + seed % 3) % UInt64(all.count))]
    }

    private static func run(_ scenario: Scenario, _ seed: UInt64) -> ReplayFile {
        ReplayFile(
            scenario: scenario.name, seed: seed, setting: scenario.setting,
            schedule: Simulation.schedule(seed: seed, scenario))
    }

    private static func wideRun(seed: UInt64) -> ReplayFile {
        var draws = SeededGenerator(seed: seed ^ 0x0A11_5CE4)
        // The bounds for the garbage of aging loads hold only for their own keys and values.
        var scenario = draws.pick(all.filter { !$0.isAging })
        var drawing = SettingDrawing(seed: seed)
        var setting = drawing.draw(for: &scenario)
        var quotaDraws = SeededGenerator(seed: seed ^ 0x0AD3_1551)
        if quotaDraws.below(4) == 0 { setting[.admissionWindow] = quotaDraws.pick([2, 8, 2_048]) }
        return ReplayFile(
            scenario: scenario.name, seed: seed, setting: setting,
            schedule: Simulation.schedule(seed: seed, scenario))
    }
}

extension ReplayFile {
    /// For a quarter of the seeds, the same run with encryption and changing keys.
    fileprivate var perhapsEncrypted: ReplayFile {
        var draws = SeededGenerator(seed: seed ^ 0x5EA1_ED00)
        return draws.below(4) == 0 ? encrypted : self
    }

    /// The same run with encryption and changing keys.
    fileprivate var encrypted: ReplayFile {
        var file = self
        file.setting[.keyMilliseconds] = [1_000, 3_000, 6_000][Int(seed / 3 % 3)]
        return file
    }

    /// The same run on nodes with workers, and with two to four threads in each lane.
    package var withAllThreads: ReplayFile {
        var file = self
        file.setting[.threads] = 2 + Int(seed / 3 % 3)
        return file
    }
}
