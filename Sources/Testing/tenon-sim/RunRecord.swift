import FoundationEssentials
import Glibc
import TenonCore
import TenonSimulator
import TenonText

/// The result of a run. `--json` prints the result as a line of JSON, and a worker sends the same
/// line to its ``WorkerPool``.
struct RunRecord: Codable {
    struct Failure: Codable {
        var check: String
        var message: String
    }

    var seed: UInt64
    var scenario: String
    /// The changed dimensions of the scenario, as text; empty if the run has no setting.
    var setting: String
    /// A hash of all steps, in hexadecimal. Equal hashes show that two runs were equal.
    var trace: String
    var operations: Int
    var answered: Int
    var unknown: Int
    var virtualSeconds: Double
    /// Processor time of the run, so that other processes do not distort the figure.
    var realSeconds: Double
    var events: Int
    var steps: Int
    var faults: [String: Int]
    var marks: [String: Int]
    /// The features that had an effect.
    var features: [String]
    var failure: Failure?
    /// The text of a replay file; nil if all checks passed.
    var replay: String?

    init(_ report: SimulationReport, realSeconds: Double) {
        seed = report.seed
        scenario = report.scenario
        setting = report.setting.description
        trace = String(report.trace, radix: 16)
        operations = report.operations
        answered = report.answered
        unknown = report.unknown
        virtualSeconds = Double(report.virtualTime.nanoseconds) / 1e9
        self.realSeconds = realSeconds
        events = report.events
        steps = report.steps
        faults = Dictionary(uniqueKeysWithValues: report.faults.map { ($0.name, $0.count) })
        marks = Dictionary(uniqueKeysWithValues: report.marks.map { ("\($0.mark)", $0.count) })
        features = report.features.map(\.rawValue)
        failure = report.failure.map { Failure(check: $0.check.name, message: $0.message) }
        replay = report.failure == nil ? nil : report.replay.text
    }

    /// Runs the simulation of a replay file, and measures its processor time.
    static func of(
        _ file: ReplayFile, tell: ((String) -> Void)? = nil
    ) throws -> (record: RunRecord, report: SimulationReport) {
        let begin = clock()
        guard let report = Simulation.run(file, tell: tell) else {
            throw unknownScenario(file.scenario)
        }
        let seconds = Double(clock() - begin) / Double(CLOCKS_PER_SEC)
        return (RunRecord(report, realSeconds: seconds), report)
    }

    /// Returns the scenario, the setting and the faults that `seed` draws. Runs nothing.
    static func drawn(seed: UInt64, _ scenario: String?, allThreads: Bool) throws -> ReplayFile {
        guard let file = ScenarioCatalogue.run(seed: seed, named: scenario) else {
            throw unknownScenario(scenario ?? "")
        }
        return allThreads ? file.withAllThreads : file
    }

    private static func unknownScenario(_ name: String) -> Problem {
        Problem("there is no scenario \(name): see tenon-sim list")
    }

    /// The record as a line of JSON.
    var line: String { get throws { try jsonText(.withoutEscapingSlashes) } }

    /// The record as text for a terminal.
    var text: String {
        let pace = realSeconds > 0 ? virtualSeconds / realSeconds : 0
        var lines = [
            "seed \(seed), scenario \(scenario): trace \(trace)",
            "  setting: " + (setting.isEmpty ? "none" : setting),
            "  \(operations) operations, \(answered) answered, \(unknown) of unknown outcome",
            "  \(virtualSeconds.text(digits: 1)) s of virtual time in "
                + "\(realSeconds.text(digits: 2)) s "
                + "(\(pace.text(digits: 0)) times real time), "
                + "\(events) events, \(steps) steps checked",
            "  faults: " + RunRecord.list(faults),
            "  features: " + RunRecord.list(features),
            "  marks: " + RunRecord.list(marks),
        ]
        if let failure { lines.append("FAILED: \(failure.check): \(failure.message)") }
        return lines.joined(separator: "\n")
    }

    static func list(_ counts: [String: Int]) -> String {
        list(counts.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" })
    }

    static func list(_ names: [String]) -> String {
        names.isEmpty ? "none" : names.joined(separator: ", ")
    }
}

/// An error that the user can correct, for example a wrong file name.
struct Problem: Error, CustomStringConvertible {
    var description: String
    init(_ description: String) { self.description = description }
}

extension Encodable {
    /// Returns the value as JSON with sorted keys.
    func jsonText(_ formatting: JSONEncoder.OutputFormatting = []) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = formatting.union(.sortedKeys)
        return String(decoding: try encoder.encode(self), as: UTF8.self)
    }
}

extension Double {
    /// Returns the number with `digits` digits after the point.
    func text(digits: Int) -> String { JSON.decimal(self, digits: digits).text }
}

extension String {
    /// Returns the spaces that fill a column of `width` characters beside this text, at least one.
    func padding(to width: Int) -> String {
        String(repeating: " ", count: Swift.max(1, width - count))
    }
}
