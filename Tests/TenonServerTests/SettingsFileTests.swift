import Foundation
import Testing

@testable import TenonServer

@Suite struct SettingsFileTests {
    private func load(_ members: String, flags: [String: String] = [:]) throws
        -> ServeSettings
    {
        let path = NSTemporaryDirectory() + "tenon-settings-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let text = """
            \u{FEFF}{"name": "n1", "data": "/nowhere", "listen": "127.0.0.1:7501", // One node
            "cluster": "n1=127.0.0.1:7501", \(members)}
            """
        try Data(text.utf8).write(to: URL(filePath: path))
        return try ServeSettings.load(flags: flags, file: path)
    }

    @Test func `a file gives each kind of setting, and flags come first`() throws {
        let members = """
            "tablets": 4.0, "witness": null, "allow-volatile": 1, "log-level": "debug",
            "segment-bytes": "128MiB", "memtable-bytes": 16777216,
            """
        let settings = try load(members)
        #expect(settings.tablets == 4 && settings.allowsVolatile && settings.logLevel == "debug")
        #expect(settings.segmentBytes == 128 << 20 && settings.memtableBytes == 16 << 20)
        let flagged = try load(members, flags: ["tablets": "2", "segment-bytes": "64MiB"])
        #expect(flagged.tablets == 2 && flagged.segmentBytes == 64 << 20)
    }

    @Test(arguments: [
        (#""logLevel": "debug""#, #"the nearest field is "log-level""#),
        (#""colour": "red""#, #""colour" is unknown"#),
        (#""http": {"port": 80}"#, #""http" must be a text in quotes, not an object"#),
        (#""tablets": true"#, #""tablets" must be a whole number, not true"#),
        (#""tablets" 1"#, "line 2"),
    ])
    func `a mistake in a file is named`(members: String, words: String) {
        let error = #expect(throws: SettingError.self) { try load(members) }
        #expect(error?.description.contains(words) == true, "\(String(describing: error))")
    }
}
