import ArgumentParser
import FoundationEssentials
import TenonClient
import TenonCore
import TenonTerminal

/// The place of a client, for stale reads.
struct LocalityOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The place of this client; stale reads use the nearest replica "
                + "(default: TENON_LOCALITY).",
            valueName: "city=…,dc=…"))
    var locality: String?

    /// The locality of `--locality`, or else of TENON_LOCALITY; empty if neither is set.
    var text: String {
        locality ?? ProcessInfo.processInfo.environment["TENON_LOCALITY"] ?? ""
    }

    func validate() throws {
        do throws(LocalityError) {
            _ = try Locality(parsing: text)
        } catch {
            throw ValidationError("--locality: \(error.problem).")
        }
    }
}

/// The largest accepted age of the data that a command reads.
struct StaleOptions: ParsableArguments {
    @Option(help: .time("Read from the nearest replica whose data is at most this old: 500ms, 2s."))
    var staleWithin: TimeOption?
    @Flag(help: "Read from the nearest replica, however old its data is; this needs no majority.")
    var stale = false
    @OptionGroup var place: LocalityOption

    func validate() throws {
        try require(staleWithin == nil || !stale, "Use either --stale-within or --stale.")
    }

    /// The age that the options allow.
    var staleness: Staleness {
        if let staleWithin { return .within(staleWithin.duration) }
        return stale ? .any : .none
    }

    /// Prints the age of stale data to standard error. Linearizable reads have no age.
    static func note(_ age: ReadAge, at point: Point) {
        let text =
            switch age {
            case .newest: ""
            case .within(let milliseconds): "at most \(milliseconds) ms old"
            case .unknown: "of unknown age, as on a standby or after a restart"
            }
        guard !text.isEmpty else { return }
        Console.note("stale: \(text), version \(point.version) of tablet \(point.tablet)")
    }
}
