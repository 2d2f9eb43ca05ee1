import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonWire

/// The settings of a keyspace, as options of `create` and `alter`.
struct PolicyOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Copies of each tablet, an odd number from 1 to 7 "
                + "(default: 3, or 5 with --survive city)."))
    var replicas: Int?
    @Option(help: "How long old versions stay readable: 500ms, 60s, 5m, 2h.")
    var retention: TimeOption?
    @Option(
        help: ArgumentHelp(
            "The largest loss that the keyspace must survive without an interruption. The "
                + "loss of a node includes the other nodes of its host.",
            valueName: "level"))
    var survive: FailureLevel?
    @Option(
        help: ArgumentHelp(
            "The city or datacenter (shanghai/sh1) that leads the keys with this prefix. An empty "
                + "prefix means all keys, and a JSON array a tuple. The option may be repeated.",
            valueName: "prefix=city"))
    var home: [HomeOption] = []
    @Option(
        name: .customLong("then"),
        help: ArgumentHelp(
            "The cities that take over if a home is lost, in this order.", valueName: "city,…"))
    var failover: CityList?
    @Option(
        help: ArgumentHelp(
            "Keep every replica in these cities, including learners and witnesses.",
            valueName: "city,…"))
    var onlyIn: CityList?
    @Option(
        help: ArgumentHelp(
            "quorum: each read asks a majority. lease: the leader answers alone, and after its loss "
                + "the tablet waits half a second longer for the next leader.",
            valueName: "mode"))
    var reads: PlacementPolicy.ReadMode?
    @Option(
        name: .customLong("ack"),
        help: ArgumentHelp(
            "Where a write must be on disk before it is acknowledged. majority: on a majority of "
                + "the replicas. dc, city: also in two datacenters or cities; if only one of them "
                + "answers, writes stop.", valueName: "rule"))
    var acknowledgement: AcknowledgementRule?
    @Option(
        help: ArgumentHelp(
            "Give every city a copy, so that clients can read data of at most this age "
                + "(--stale-within) in their own city: 500ms, 2s.", valueName: "age"))
    var localReadsWithin: TimeOption?
    @Option(
        help: .size(
            "The size on disk at which a tablet is split: 512MiB, 1GiB, auto, never (default: "
                + "auto). auto splits at 32 GB, and from 1 GiB on if the disks need smaller "
                + "tablets. never also turns --split-by-load off."))
    var splitAbove: SplitBound?
    @Option(
        help: ArgumentHelp(
            "Whether load may split tablets (default: auto). auto splits only if that buys "
                + "processor time, and on whenever the nodes have uneven loads. off undoes such "
                + "splits.", valueName: "mode"))
    var splitByLoad: LoadSplitMode?
    @OptionGroup var quota: QuotaOptions

    /// The settings that the command line names. All other settings are nil.
    var settings: KeyspaceSettings {
        var settings = KeyspaceSettings(
            replicas: replicas, retention: retention?.span,
            survive: survive, homes: home.isEmpty ? nil : home.map(\.home),
            failover: failover?.cities, reads: reads, acknowledgement: acknowledgement,
            localReadsWithin: localReadsWithin?.span,
            splitAboveBytes: splitAbove?.bytes)
        settings.options = quota.changes
        settings.options.loadSplits = splitByLoad
        settings.options.onlyIn = onlyIn?.cities
        return settings
    }

    func validate() throws {
        if let replicas, !(1...255).contains(replicas) {
            throw ValidationError("--replicas \(replicas): use an odd number from 1 to 7")
        }
        if let localReadsWithin,
            !PlacementPolicy.localReadsBounds.contains(localReadsWithin.span)
        {
            throw ValidationError("--local-reads-within: use an age from 1ms to 24h")
        }
        if let splitAbove, !Directory.Keyspace.isSplitBound(splitAbove.bytes) {
            throw ValidationError("--split-above: use a size from 16KiB to 1PiB, auto, or never")
        }
    }
}

extension FailureLevel: ExpressibleByArgument {
    /// `host` is another name for `node` (Rule G4).
    package init?(argument: String) { self.init(named: argument == "host" ? "node" : argument) }
    package static var allValueStrings: [String] { allCases.map(\.name) }
}

extension PlacementPolicy.ReadMode: ExpressibleByArgument {
    package init?(argument: String) {
        guard let mode = Self.allCases.first(where: { $0.name == argument }) else { return nil }
        self = mode
    }
    package static var allValueStrings: [String] { allCases.map(\.name) }
}

extension AcknowledgementRule: ExpressibleByArgument {
    package init?(argument: String) {
        guard let rule = Self.allCases.first(where: { $0.name == argument }) else { return nil }
        self = rule
    }
    package static var allValueStrings: [String] { allCases.map(\.name) }
}

extension LoadSplitMode: ExpressibleByArgument {}

/// A setting that is on or off.
enum SwitchOption: String, CaseIterable, ExpressibleByArgument {
    case on, off
}

/// `PREFIX=CITY`. The last `=` ends the prefix, and a JSON array is a tuple.
struct HomeOption: ExpressibleByArgument {
    let home: PlacementPolicy.Home

    init?(argument: String) {
        guard let sign = argument.lastIndex(of: "=") else { return nil }
        let city = argument[argument.index(after: sign)...]
        guard CityList.isCity(city) else { return nil }
        let prefix = TupleKey(argument: argument[..<sign])?.tenonBytes ?? Bytes(argument[..<sign])
        home = PlacementPolicy.Home(prefix: prefix, city: String(city))
    }
}

/// Names of cities, separated by commas.
struct CityList: ExpressibleByArgument {
    let cities: [String]

    init?(argument: String) {
        cities = argument.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        guard cities.allSatisfy(CityList.isCity) else { return nil }
    }

    static func isCity(_ name: some StringProtocol) -> Bool {
        (1...Limits.nameBytesMax).contains(name.utf8.count)
    }
}
