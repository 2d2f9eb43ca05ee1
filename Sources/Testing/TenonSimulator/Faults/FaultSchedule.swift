internal import TenonCore

/// The faults of a run with their times. A schedule is a value, so a run can be replayed from a
/// file, and shortened by removing faults.
package struct FaultSchedule: Hashable, Sendable {
    /// A fault with its start time and its duration, in milliseconds. The start time counts from
    /// the start of the load.
    package struct Event: Hashable, Sendable {
        package var beginsAt: Int
        package var lasts: Int
        package var fault: Fault

        package init(beginsAt: Int, lasts: Int, _ fault: Fault) {
            self.beginsAt = beginsAt
            self.lasts = lasts
            self.fault = fault
        }

        package var endsAt: Int { beginsAt + lasts }
    }

    /// The faults, ordered by start time.
    package var events: [Event] = []

    package init(_ events: [Event] = []) { self.events = events }
}

/// The file that replays a failed run.
///
/// ```
/// # any comment
/// scenario NAME
/// seed 42
/// setting tablets 120
/// fault 3500 1200 crash n2
/// fault 4100 800 cut 1>2 2>1 breaking
/// ```
package struct ReplayFile: Hashable, Sendable {
    package var scenario: String
    package var seed: UInt64
    package var setting = Setting()
    package var schedule: FaultSchedule

    package init(
        scenario: String, seed: UInt64, setting: Setting = Setting(), schedule: FaultSchedule
    ) {
        self.scenario = scenario
        self.seed = seed
        self.setting = setting
        self.schedule = schedule
    }

    package var text: String {
        var lines = ["scenario \(scenario)", "seed \(seed)"] + setting.lines
        for event in schedule.events { lines.append("fault \(event)") }
        return lines.joined(separator: "\n") + "\n"
    }

    /// Parses a replay file.
    ///
    /// - Throws: ``ReplayError`` with the first line that is not valid.
    package init(_ text: String) throws(ReplayError) {
        var scenario: String?
        var seed: UInt64?
        var setting = Setting()
        var events: [FaultSchedule.Event] = []
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            let words = line.split(separator: " ").map(String.init)
            switch words.first {
            case nil: continue
            case "scenario" where words.count == 2: scenario = words[1]
            case "seed" where words.count == 2: seed = UInt64(words[1])
            case "setting":
                guard setting.read(words.dropFirst()) else {
                    throw ReplayError(problem: "not a setting: \(line)")
                }
            case "fault":
                guard let event = FaultSchedule.Event(words: words.dropFirst()) else {
                    throw ReplayError(problem: "not a fault: \(line)")
                }
                events.append(event)
            default: throw ReplayError(problem: "not a line of a replay: \(line)")
            }
        }
        guard let scenario, let seed else {
            throw ReplayError(problem: "a replay needs a scenario and a seed")
        }
        self.init(
            scenario: scenario, seed: seed, setting: setting, schedule: FaultSchedule(events))
    }
}

/// The reason why a replay file cannot be read.
package struct ReplayError: Error, Hashable, Sendable, CustomStringConvertible {
    package var problem: String
    package var description: String { problem }
}
