import ArgumentParser
import FoundationEssentials
import TenonChecker
import TenonHistory

struct CheckHistory: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract: "Check a recorded history.",
        discussion: """
            The file has one operation a line (ndjson; the fields are in Docs/Reference/JSON.md). Drills \
            and simulations record such files.

            EXAMPLE
              tenon-sim check history.ndjson
            """)

    @Argument(help: "An ndjson file.")
    var file: String

    @Flag(help: "Print the result as JSON.")
    var json = false

    private struct Result: Codable {
        var operations: Int
        var holds: Bool
        var verdict: String
    }

    func run() throws {
        let history = try HistoryFile.decode(Files.bytes(of: file))
        let verdict = RegisterCheck().verdict(of: history)
        let result = Result(
            operations: history.count, holds: verdict == .holds, verdict: "\(verdict)")
        print(json ? try result.jsonText() : "\(history.count) operations: \(verdict)")
        if !result.holds { throw ExitCode(1) }
    }
}
