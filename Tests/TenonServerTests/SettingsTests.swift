import FoundationEssentials
import TenonCore
import TenonDataDirectory
import TenonLog
import TenonNode
import TenonNodeSettings
import TenonText
import Testing

@testable import TenonServer

@Suite("Settings")
struct SettingsTests {
    private let complete = [
        "name": "n1", "data": "/nowhere", "listen": "127.0.0.1:7501",
        "cluster": "n1=127.0.0.1:7501,n2=[::1]:7502",
    ]

    private func problem(_ flags: [String: String]) -> SettingError? {
        do throws(SettingError) {
            _ = try ServeSettings.load(flags: flags, file: nil)
            return nil
        } catch {
            return error
        }
    }

    @Test func `only an existing folder keeps a name with a space`() throws {
        let data = FileManager.default.temporaryDirectory.path + "/tenon-name-\(UUID())"
        let flags = complete.merging(["name": "a b", "data": data, "cluster": "a b=127.0.0.1:7501"])
        { $1 }
        let settings = try ServeSettings.load(flags: flags, file: nil)
        #expect(throws: SettingError.self) { try settings.checkNameOfNewNode() }
        defer { try? FileManager.default.removeItem(atPath: data) }
        var generator = SystemRandomNumberGenerator()
        _ = try DataDirectory.open(
            fileSystem: PosixFileSystem(), directory: data,
            configuration: settings.nodeConfiguration, generator: &generator)
        try settings.checkNameOfNewNode()
    }

    @Test func `flags alone are enough, with defaults for the rest`() throws {
        let settings = try ServeSettings.load(flags: complete, file: nil)
        #expect(settings.name == "n1")
        #expect(settings.tablets == 1)
        #expect(settings.nodeConfiguration.retention == .seconds(60))
        #expect(!settings.takesFaults)
        #expect(settings.members.map(\.address.description) == ["127.0.0.1:7501", "[::1]:7502"])
    }

    @Test(arguments: ["listen", "advertise"])
    func `an old list does not override the address of a node that joins`(_ key: String) {
        var flags = complete
        flags["join"] = "127.0.0.1:7502"
        #expect(problem(flags) == nil)
        flags[key] = "127.0.0.1:7509"
        #expect(problem(flags)?.setting == "cluster")
    }

    @Test(arguments: [
        ("listen", "127.0.0.1:7501,[::1]:7501"), ("advertise", "[::1]:7501,127.0.0.1:7501"),
        ("cluster", "n1=127.0.0.1:7501+[::1]:7501,n2=[::1]:7502"),
    ])
    func `a node has several addresses`(key: String, value: String) throws {
        let flags = complete.merging([key: value]) { $1 }
        let node = try ServeSettings.load(flags: flags, file: nil)
            .nodeConfiguration
        #expect(node.address == "127.0.0.1:7501" && node.otherAddresses == ["[::1]:7501"])
    }

    @Test(arguments: [
        ("listen", "127.0.0.1:7501,", "listen"), ("listen", "a:1,a:1", "listen"),
        ("listen", "a:1,a:2,a:3,a:4,a:5", "listen"),
        ("listen", "127.0.0.1:7501,0.0.0.0:7509", "advertise"),
        ("listen", "127.0.0.1:7501,192.0.2.1:7501", "insecure"),
        ("cluster", "n1=127.0.0.1:7501+[::1]:7502,n2=[::1]:7502", "cluster"),
    ])
    func `each address of a list is checked`(key: String, value: String, blamed: String) {
        #expect(
            problem(complete.merging([key: value, "insecure": "true"]) { $1 })?.setting
                == blamed)
    }

    @Test(arguments: ["name", "data", "listen", "cluster"])
    func `a missing setting is named`(_ key: String) {
        let error = problem(complete.filter { $0.key != key })
        #expect(error?.setting == key)
    }

    @Test func `what does not convert is an error, never a default`() {
        for (key, value) in [
            ("tablets", "many"), ("retention", "60"), ("retention", "-5s"), ("segments", "3.5"),
            ("insecure", "perhaps"), ("locality", "shanghai"), ("segment-bytes", "1000"),
            ("segment-bytes", "1048576"), ("segment-bytes", "2147483648"), ("segments", "4"),
            ("segments", "1025"), ("memtable-bytes", "0"), ("cache-bytes", "-1"),
            ("retained-log-bytes", "-1"), ("cache-bytes", "256MB"), ("cache-bytes", "0MiB"),
            ("memtable-bytes", "99999999999TiB"), ("listen", "7501"), ("cluster", "n1"),
            ("memory-bytes", "127MiB"), ("memory-bytes", "-1"),
        ] {
            let error = problem(complete.merging([key: value]) { $1 })
            #expect(error?.setting == key, "\(key)=\(value): \(error.map { "\($0)" } ?? "taken")")
        }
    }

    @Test func `the shares of the memory stay within the budget`() throws {
        let flags = complete.merging(["memory-bytes": "512MiB"]) { $1 }
        let settings = try ServeSettings.load(flags: flags, file: nil)
        let node = settings.nodeConfiguration
        let shares = [
            node.blockCacheBytes, node.writeMemoryBytesMax, node.requestBytesMax,
            node.answerBytesMax, settings.memory.incompleteFrameBytes,
        ]
        #expect(shares.map { $0 >> 20 } == [64, 214, 56, 56, 56])
        #expect(try MemoryBudget(totalBytes: 2 << 30, cacheBytes: nil) == .standard)
    }

    @Test func `the smallest budget is that of the smallest container`() throws {
        let given = try MemoryBudget(totalBytes: 128 << 20, cacheBytes: nil, limitBytes: 256 << 20)
        #expect(try given == MemoryBudget(totalBytes: nil, cacheBytes: nil, limitBytes: 256 << 20))
        #expect(given.writeBytes >> 20 == 35 && MemoryBudget.standard.writeBytes >> 20 == 896)
    }

    @Test func `sizes are bytes, or have a unit`() throws {
        let sizes = ["cache-bytes": "1GiB", "memtable-bytes": "8388608", "segment-bytes": "16MiB"]
        let settings = try ServeSettings.load(
            flags: complete.merging(sizes) { $1 }, file: nil)
        #expect(settings.memory.cacheBytes == 1 << 30)
        #expect(settings.memtableBytes == 8 << 20)
        #expect(settings.segmentBytes == 16 << 20)
    }

    @Test func `a small log takes every write and keeps little of it for followers`() throws {
        let least = LogConfiguration.smallestServingSegmentBytes
        let small = complete.merging(["segment-bytes": "\(least)", "segments": "5"]) { $1 }
        let settings = try ServeSettings.load(flags: small, file: nil)
        try settings.logConfiguration.validate()
        #expect(settings.logConfiguration.batchBytesMax > Limits.commandBytesMax)
        #expect(settings.nodeConfiguration.retainedLogBytes == least / 4)
        let usual = try ServeSettings.load(flags: complete, file: nil)
        #expect(usual.nodeConfiguration.retainedLogBytes == 32 << 20)
    }

    @Test func `a node takes orders to be faulty only when it is told to`() throws {
        let told = complete.merging(["enable-fault-injection": "true"]) { $1 }
        #expect(try ServeSettings.load(flags: told, file: nil).takesFaults)
    }

    @Test(arguments: [("YES", true), ("1", true), ("true", true), ("no", false), ("0", false)])
    func `a variable gives a setting, and a flag comes first`(text: String, isSet: Bool) throws {
        let variables = ["TENON_ALLOW_VOLATILE": text, "TENON_NAME": "other"]
        let settings = try ServeSettings.load(flags: complete, environment: variables, file: nil)
        #expect(settings.allowsVolatile == isSet)
        #expect(settings.name == "n1")
    }

    @Test func `unknown flags are errors`() {
        #expect(problem(complete.merging(["colour": "red"]) { $1 })?.setting == "colour")
    }

    @Test(arguments: ["0.0.0.0:7501", "[::]:7501", "127.example.com:7501"])
    func `other addresses than loopback need TLS`(address: String) throws {
        let open = complete.merging(["listen": address]) { $1 }
        #expect(problem(open) == nil)
        #expect(problem(open.merging(["insecure": "true"]) { $1 })?.setting == "insecure")
    }

    @Test func `lengths of time have units`() throws {
        #expect(try ServeSetting.time("500ms").wholeMilliseconds == 500)
        #expect(try ServeSetting.time("60s").wholeMilliseconds == 60_000)
        #expect(try ServeSetting.time("5m").wholeMilliseconds == 300_000)
        #expect(try ServeSetting.time("2h").wholeMilliseconds == 7_200_000)
        for text in ["", "s", "0s", "1w", "99999999999999999h"] {
            #expect(throws: InputError.self) { try ServeSetting.time(text) }
        }
    }

    @Test func `addresses are read in every form, and others refused`() throws {
        let six = try NetworkAddress(parsing: "[fe80::1%eth0]:80")
        #expect(six.host == "fe80::1%eth0" && six.port == 80)
        #expect("\(try NetworkAddress(parsing: "[::1]:7501"))" == "[::1]:7501")
        for text in ["", ":1", "host", "host:", "host:0", "host:65536", "::1:7501", "a:b:1"] {
            #expect(throws: InputError.self) { try NetworkAddress(parsing: text) }
        }
    }
}
