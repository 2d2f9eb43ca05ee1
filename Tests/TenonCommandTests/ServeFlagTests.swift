import ArgumentParser
import TenonServer
import Testing

@testable import tenon

@Suite struct ServeFlagTests {
    @Test func `each setting of serve has a flag that gives only this setting`() throws {
        for setting in ServeSetting.all {
            let isFlag = setting.kind == .flag
            let serve = try Serve.parse(["--\(setting.name)"] + (isFlag ? [] : ["7"]))
            #expect(serve.flags.values == [setting.name: isFlag ? "true" : "7"])
        }
    }

    @Test func `the file of the settings is no setting`() throws {
        #expect(try Serve.parse(["--config", "node.json"]).flags.values.isEmpty)
    }
}
