import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

/// Runs in settings that are drawn from the seed.
@Suite(.needs(.optimisedEngine)) struct SettingTests {
    @Test func `a replay file keeps the setting`() throws {
        let text = "scenario splits\nseed 3\nsetting tablets 12\nsetting value-bytes 4096\n"
        let file = try ReplayFile(text)
        #expect(file.setting[.tablets] == 12)
        #expect(file.setting[.valueBytes] == 4_096)
        #expect(file.setting[.keyBytes] == nil)
        #expect(file.text == text)
        #expect("\(file.setting)" == "tablets 12, value-bytes 4096")
    }

    @Test(arguments: ["setting size 3", "setting tablets", "setting tablets many"])
    func `what is no setting is refused`(line: String) {
        #expect(throws: ReplayError.self) {
            try ReplayFile("scenario calm\nseed 1\n\(line)\n")
        }
    }

    @Test func `every dimension is drawn, and two seeds of three draw only the encryption`()
        throws
    {
        var drawn: Set<Dimension> = []
        var plain: Set<String> = []
        for seed in UInt64(1)...300 {
            let file = try #require(ScenarioCatalogue.run(seed: seed))
            drawn.formUnion(file.setting.dimensions)
            if seed % 3 != 2 {
                let scenario = ScenarioCatalogue.scenario(named: file.scenario)
                var setting = file.setting
                setting[.keyMilliseconds] = scenario?.setting[.keyMilliseconds]
                #expect(setting == scenario?.setting)
                plain.insert(file.scenario)
            }
        }
        #expect(drawn == Set(Dimension.allCases))
        #expect(plain == Set(ScenarioCatalogue.all.map(\.name)))
    }

    @Test func `a scenario that is named draws the faults that it always drew`() throws {
        let scenario = try #require(ScenarioCatalogue.scenario(named: "splits"))
        let file = try #require(ScenarioCatalogue.run(seed: 42, named: "splits"))
        #expect(file.schedule == Simulation.schedule(seed: 42, scenario))
        #expect(file.setting == Setting())
        #expect(ScenarioCatalogue.run(seed: 42, named: "no such") == nil)
    }

    @Test func `a run in a setting is made again from its file`() throws {
        let text = """
            scenario tablets
            seed 5
            setting tablets 20
            setting value-bytes 20000
            setting segment-mib 9
            setting single-attempts 50
            setting old-routes 30
            setting welcomed-time 1
            setting span-s 3
            fault 200 1500 absence n2 8 100000
            fault 900 100 stranger 1 7
            """
        let first = try #require(Simulation.run(try ReplayFile(text)))
        #expect(first.failure == nil)
        #expect(first.answered > 50)
        let second = try #require(Simulation.run(try ReplayFile(first.replay.text)))
        #expect(second.trace == first.trace)
    }
}
