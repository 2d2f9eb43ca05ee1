import ArgumentParser
import TenonCore
import Testing

@testable import TenonDataCommands
@testable import tenon

/// Commands take the usual word, TTL, and the spellings of earlier releases.
@Suite struct TTLSpellingTests {
    private func parsed<Command: ParsableCommand>(
        _ words: String, as: Command.Type
    ) throws -> Command {
        let command = try Tenon.parseAsRoot(words.split(separator: " ").map(String.init))
        return try #require(command as? Command)
    }

    @Test(arguments: ["--ttl", "--expires-in"])
    func `a write takes a TTL`(option: String) throws {
        #expect(try parsed("put a 1 \(option) 30s", as: Put.self).expiresIn == .seconds(30))
        #expect(try parsed("add a 1 \(option) 30s", as: Add.self).expiresIn == .seconds(30))
    }

    @Test func `an addition restarts a TTL only on request`() throws {
        func keeps(_ options: String) throws -> Bool {
            try parsed("add a 1 \(options)", as: Add.self).addition().keepsLifetime
        }
        #expect(try keeps("--ttl 1m") && !keeps("--ttl 1m --restart-ttl"))
        #expect(throws: (any Error).self) { try keeps("--restart-ttl") }
    }

    @Test(arguments: ["--keep-ttl", "--keep-lifetime"])
    func `an addition keeps a TTL`(flag: String) throws {
        #expect(try parsed("add a 1 \(flag)", as: Add.self).keepLifetime)
    }

    @Test(arguments: ["--ttl", "--lifetime"])
    func `a get shows a TTL`(flag: String) throws {
        #expect(try parsed("get a \(flag)", as: Get.self).lifetime)
    }

    @Test(arguments: ["--no-ttl", "--no-lifetimes"])
    func `exports and imports omit TTLs`(flag: String) throws {
        #expect(try parsed("export \(flag)", as: Export.self).noLifetimes)
        #expect(try FileOptions.parse([flag]).noLifetimes)
    }

    @Test(arguments: ["ttl", "lifetime"])
    func `a keyspace takes a default TTL`(name: String) throws {
        let command = try parsed("keyspace \(name) a 30d", as: KeyspaceCommand.Lifetime.self)
        #expect(command.lifetime == "30d")
    }
}
