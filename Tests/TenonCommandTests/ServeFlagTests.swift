import ArgumentParser
import TenonServer
import Testing

@testable import tenon

@Suite struct ServeFlagTests {
    @Test func `each setting of serve has a flag that gives only this setting`() throws {
        for (name, kind) in ServeSettings.kinds {
            let (words, value) = kind == .flag ? ([], "true") : (["7"], "7")
            #expect(try Serve.parse(["--\(name)"] + words).flags == [name: value])
        }
    }

    @Test func `the file of the settings is no setting`() throws {
        #expect(try Serve.parse(["--config", "node.json"]).flags.isEmpty)
    }
}
