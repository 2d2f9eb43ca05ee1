import ArgumentParser
import Foundation
import TenonServer
import TenonTerminal
import TenonTestTraits
import TenonText
import Testing

@testable import tenon

/// Rules for all options of all commands, including those that do not exist yet.
@Suite(.waits) struct EveryCommandTests {
    private struct Argument: Decodable, Equatable {
        struct Name: Decodable, Equatable { var kind, name: String }

        var kind: String
        var isOptional, isRepeating: Bool
        var names: [Name]?
        var valueName, abstract: String?
        var allValues: [String]?

        var spellings: [String] {
            (names ?? []).map { ($0.kind == "long" ? "--" : "-") + $0.name }
        }

        /// A value that most arguments of this kind accept.
        var sample: String { allValues?.first ?? (valueName == "time" ? "2s" : "2") }

        func words(_ value: String) -> [String] { spellings.prefix(1) + [value] }
    }

    private struct Command {
        struct Help: Decodable {
            struct Part: Decodable { var arguments: [Argument]? }
            var command: Part
        }

        let type: any ParsableCommand.Type
        let path: String
        let help: String
        let arguments: [Argument]

        static func all(from type: any ParsableCommand.Type = Tenon.self, after path: String = "")
            throws -> [Command]
        {
            let help = type._dumpHelp()
            let own = Command(
                type: type, path: path + type._commandName, help: help,
                arguments: try JSONDecoder().decode(Help.self, from: Data(help.utf8)).command
                    .arguments ?? [])
            return try [own]
                + type.configuration.subcommands.flatMap {
                    try all(from: $0, after: own.path + " ")
                }
        }

        /// Returns the refusal if one argument has `value`, and each required one a sample.
        func refusal(of value: String, at place: Int) -> String {
            let words = arguments.enumerated().flatMap { other, argument -> [String] in
                if other == place { return argument.words(value) }
                return argument.isOptional ? [] : argument.words(argument.sample)
            }
            do {
                _ = try type.parseAsRoot(words)
                return ""
            } catch {
                return type.message(for: error)
            }
        }

        func refusesRepetition(in words: [String]) -> Bool {
            (try? RepeatedOption.refuse(in: words, help: help)) == nil
        }
    }

    /// Returns whether a reader needs the unit; nil if it reads no times. A reader of times is one
    /// that tells `41s` from `41q`.
    private func needsUnit(_ refusal: (String) -> String) -> Bool? {
        func answer(to value: String) -> String { refusal(value).replacing(/41[sq]?/, with: "") }
        let malformed = answer(to: "41q")
        return answer(to: "41s") == malformed ? nil : answer(to: "41") == malformed
    }

    @Test func `no argument takes a time without its unit`() throws {
        var times: Set<String> = []
        // Parsing is slow, so only one command checks the options of the connection.
        let connection = try JSONDecoder().decode(
            Command.Help.self, from: Data(ConnectionOptions._dumpHelp().utf8)
        ).command.arguments
        for command in try Command.all() {
            for (place, argument) in command.arguments.enumerated() where argument.kind != "flag" {
                let name = "\(command.path) \(argument.spellings.first ?? "<>")"
                let isRepeated =
                    command.path != "tenon get" && connection?.contains(argument) == true
                guard !isRepeated, let needsUnit = needsUnit({ command.refusal(of: $0, at: place) })
                else { continue }
                #expect(needsUnit, "\(name) takes a bare number")
                times.insert(name)
            }
        }
        // The walk finds each way of reading a time: a type, a transformation and a validation.
        let known = [
            "tenon backup prune --keep", "tenon put --ttl", "tenon keyspace lifetime <>",
            "tenon get --timeout",
        ]
        #expect(times.isSuperset(of: known), "\(times.sorted())")
    }

    @Test func `no setting of a node takes a time without its unit`() {
        let node = [
            "name": "n1", "data": "/nowhere", "listen": "127.0.0.1:1", "cluster": "n1=127.0.0.1:1",
        ]
        var times: [String] = []
        for name in ServeSetting.all.map(\.name) {
            let needsUnit = needsUnit { value in
                do {
                    _ = try ServeSettings.load(
                        flags: node.merging([name: value]) { $1 }, file: nil)
                    return ""
                } catch {
                    return "\(error)"
                }
            }
            #expect(needsUnit != false, "\(name) takes a bare number")
            if needsUnit != nil { times.append(name) }
        }
        #expect(times.contains("retention"))
    }

    /// The commands that only read, write keys, write local files, or serve tests.
    private static let withoutChange = """
        put|get|delete|add|scan|watch|history|lock|import|export|pipe|serve|status|explain|verify|\
        report|console|top|events|slow|bench|.* (list|show|status|check|describe|verify|wait)|\
        (cluster|drill|debug|proof|purge) .*|keyspace safeguards|recover (inspect|plan|approve|dismiss)|\
        backup (run|audit)|standby (run|compare)|cert (ca create|node|client)|access test|\
        audit (export|head)
        """

    @Test func `each command that changes the cluster has a dry run and JSON`() throws {
        let exempt = try Regex("tenon (\(Self.withoutChange))")
        let leaves = try Command.all().filter { $0.type.configuration.subcommands.isEmpty }
        let changing = leaves.filter { $0.path.wholeMatch(of: exempt) == nil }
        #expect(changing.count > 50)
        for command in changing {
            let spellings = command.arguments.flatMap(\.spellings)
            #expect(
                spellings.contains("--dry-run") && spellings.contains("--json"), "\(command.path)")
        }
    }

    /// ArgumentParser would derive each missing name by reflection, at every start of the program.
    @Test func `each command states its name`() {
        var waiting: [any ParsableCommand.Type] = [Tenon.self]
        while let command = waiting.popLast() {
            #expect(command.configuration.commandName != nil, "\(command)")
            waiting += command.configuration.subcommands
        }
    }

    @Test func `each option is a list, or refuses a second value`() throws {
        for command in try Command.all() {
            for option in command.arguments where option.kind == "option" {
                for spelling in option.spellings {
                    let isRefused = command.refusesRepetition(
                        in: option.words("a") + [spelling + "=b"])
                    #expect(isRefused != option.isRepeating, "\(command.path) \(spelling)")
                }
            }
        }
    }

    @Test(arguments: [
        "get a --keyspace x --keyspace y", "put a 1 --ttl 1d --expires-in=1s",
        "import f --header --no-header", "add a 1 --min -1 --min -2",
        "node drain n1 --wait 5s --no-wait",
        "cluster start --serve-option segments=5 --serve-option segments=6",
    ])
    func `the program refuses a line from which it would drop a value`(line: String) async {
        let error = await #expect(throws: (any Error).self) {
            _ = try await Tenon.command(for: line.components(separatedBy: " "))
        }
        #expect(error.map(Tenon.exitCode) == .validationFailure)
    }

    @Test(arguments: [
        "get a --keyspace x --keyspace=x --json --json", "lock a --wait 1s -- job --wait 2s",
        "access role create r --allow=a\tread --allow=b\tread", "get --help --json",
    ])
    func `the program accepts a repetition that drops nothing`(line: String) async throws {
        let words = line.components(separatedBy: " ").map { $0.replacing("\t", with: " ") }
        _ = try await Tenon.command(for: words)
    }

    @Test func `the refusal of a bare number names the unit`() {
        for line in ["backup prune --from b --keep 30", "backup run --to b --keep 30"] {
            let error = #expect(throws: (any Error).self) {
                try Tenon.parseAsRoot(line.components(separatedBy: " "))
            }
            #expect(error.map { Tenon.message(for: $0).contains("with its unit") } == true)
        }
    }
}
