import TenonChecker
import TenonClient
import TenonCore

/// A workload of a bank, which runs beside the load of a drill (row A4 in `Docs/Plan.md`).
///
/// Each workload checks a property of its data, for example a sum that never changes. The property
/// must hold after every fault.
package enum BusinessScenario: String, CaseIterable, Sendable {
    case transfer
    case clearing
    case journal
    case queries
    case burst
    case endOfDay = "end-of-day"

    /// The operations and the checked property, as a line of text.
    package var summary: String {
        switch self {
        case .transfer: "money moves between accounts of one home; the sum never changes"
        case .clearing:
            "money moves between tablets; the sum never changes; the history has no cycle"
        case .journal: "entries are appended; none acknowledged is missing, none comes twice"
        case .queries: "many reads of records that never change; each is what was written"
        case .burst: "all want one key, ten times as many every other second; nothing oversold"
        case .endOfDay: "all accounts are read at one version while money moves; the sum is exact"
        }
    }

    /// The number of clients. Each client has one operation in flight.
    var clients: Int { self == .burst ? 20 : 4 }

    /// The most operations that all clients together start in a second.
    var perSecondMax: Int { clients * (self == .burst ? 100 : 50) }

    /// Returns the pause between two operations of a client. In every other second, the clients of
    /// `burst` are ten times as fast.
    func pause(at now: Instant) -> Duration {
        guard self == .burst else { return .milliseconds(20) }
        let isBurst = now.nanoseconds / 1_000_000_000 % 2 == 1
        return .milliseconds(isBurst ? 10 : 100)
    }
}

/// The operations and the checks of a ``BusinessScenario``.
protocol BusinessLoad: Sendable {
    var scenario: BusinessScenario { get }
    var journal: BusinessJournal { get }
    /// Writes the initial data. The suite calls this function before any fault.
    func prepare() async throws(TenonError)
    /// Performs an operation of a client. The journal counts errors, but errors do not fail the
    /// scenario.
    func step(_ random: inout SeededGenerator) async throws(TenonError)
    /// Checks the stored data after all faults, and reports problems to ``journal``.
    func settle() async throws(TenonError)
}

/// The journal of a scenario. Only a scenario that checks its history records it.
typealias BusinessJournal = DrillJournal<[HistoryOperation]>

/// Runs the business scenarios of a drill with their clients, and returns the verdicts.
final class BusinessSuite: Sendable {
    private let loads: [any BusinessLoad]
    private let seed: UInt64
    /// The factor by which the pauses of the clients are longer.
    private let slowdown: Int

    /// The timeout of each call. It is shorter than the timeout of the drill's own load, so that
    /// the scenarios do not prolong a round.
    static let timeout = Duration.seconds(5)

    /// - Parameters:
    ///   - prefixes: The key prefix of each home; an empty prefix if there are no homes.
    ///   - starts: The first keys of the loaded tablets.
    ///   - perSecondMax: The most operations of all scenarios together.
    init(
        _ scenarios: [BusinessScenario], on store: any BusinessStore, run: String,
        prefixes: [String], starts: [Bytes], seed: UInt64, perSecondMax: Int = .max
    ) {
        slowdown = 1 + (scenarios.reduce(0) { $0 + $1.perSecondMax } - 1) / perSecondMax
        self.seed = seed
        loads = scenarios.map { scenario in
            // A scan shows one version only within a tablet. The initial tablets begin at two-byte
            // keys or at the prefix of a city, so a common `00` keeps the keys of a home together.
            let places = prefixes.map { "\($0)00-drill-\(run)-\(scenario.rawValue)-" }
            switch scenario {
            case .transfer, .endOfDay:
                return AccountTransfers(scenario: scenario, store: store, homes: places)
            case .clearing:
                return Clearing(store, starts.map { DrillKeys.prefix(of: run, in: $0) })
            case .journal: return JournalAppends(store, places)
            case .queries: return RecordQueries(store: store, homes: places)
            case .burst: return FlashSale(store: store, homes: places)
            }
        }
    }

    /// Writes the initial data of all scenarios.
    func prepare() async throws(TenonError) {
        for load in loads { try await load.prepare() }
    }

    /// Returns the clients of all scenarios for a round.
    func load(round: Int) -> DrillLoad {
        loads.reduce(.none) { [slowdown] others, load in
            let pace = DrillLoad.Pace { _, _ in load.scenario.pause(at: DrillClock.now) * slowdown }
            let own = DrillLoad.closed(
                clients: load.scenario.clients, seed: seed &+ UInt64(round * 1_000), pace: pace
            ) { turn in try await load.journal.attempt { try await load.step(&turn.random) } }
            return others + own
        }
    }

    /// Checks the stored data after all faults, and returns a verdict for each scenario.
    func verdicts() async throws(TenonError) -> [BusinessVerdict] {
        var verdicts: [BusinessVerdict] = []
        for load in loads {
            try await load.settle()
            verdicts.append(BusinessVerdict(load.scenario, load.journal.tally))
        }
        return verdicts
    }
}

/// The result of a scenario, for the JSON report.
struct BusinessVerdict: Encodable, Hashable, Sendable {
    let scenario: String
    /// The counts of the ``CallTally``.
    let done: Int
    let refused: Int
    let unknown: Int
    let checked: Int
    let problems: [String]
    let passed: Bool

    init(_ scenario: BusinessScenario, _ tally: CallTally) {
        self.scenario = scenario.rawValue
        done = tally.done
        refused = tally.refused
        unknown = tally.unknown
        checked = tally.checked
        // A scenario without operations or checks proves nothing.
        problems = tally.problems + (done == 0 || checked == 0 ? ["nothing was done"] : [])
        passed = problems.isEmpty
    }

    /// The verdict as a line of text.
    var line: String {
        "scenario \(scenario): \(passed ? "passed" : "FAILED"), \(done) done, \(refused) refused, "
            + "\(unknown) unknown, \(checked) checks"
    }
}
