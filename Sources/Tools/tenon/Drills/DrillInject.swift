import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonWire
import TenonText

/// `tenon drill inject`: a single fault by command.
struct DrillInject: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inject",
        abstract: "Inject one fault into a node: links, disk, clock or clients.",
        discussion: """
            The nodes must run with --enable-fault-injection, for example after \
            `tenon cluster start --enable-fault-injection`. A fault ends after --for, with \
            `tenon drill clear`, or with the process. A new fault of a link, disk or clock \
            replaces the earlier one.

            EXAMPLES
              tenon drill inject link --node n1 --to n3 --cut
              tenon drill inject link --node n1 --for 30s --to all --delay 200ms --loss 50
              tenon drill inject disk --node n2 --hang
              tenon drill inject disk --node n2 --stall 100ms --log-only
              tenon drill inject clock --node n3 --shift=-1h
              tenon drill inject clients --node n1 --for 10s --cut
              tenon drill clear --node all
            """,
        subcommands: [InjectLink.self, InjectDisk.self, InjectClock.self, InjectClients.self])
}

/// The node and the duration of a fault.
struct FaultOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions

    @Option(help: "The name of the node, or `all`.")
    var node: String

    @Option(
        name: .customLong("for"),
        help: "The duration of the fault: 500ms, 30s, 5m (default: until cleared).")
    var lasting: TimeOption?

    /// Creates a fault with `fault`, and sends the fault to the nodes of `--node`.
    func order(_ fault: (Directory) throws -> FaultOrder.Fault) async throws {
        try await connection.withClient { client in
            let directory = try await client.describe()
            let order = FaultOrder(
                try fault(directory), milliseconds: try lasting.milliseconds("--for"))
            var failure: TenonError?
            for target in try nodes(in: directory) {
                do throws(TenonError) {
                    try await client.injectFault(order, on: target.id)
                    print("\(target.name) is faulty now")
                } catch {
                    guard node == "all" else { throw error }
                    Console.error("cannot inject the fault into \(target.name): \(error)")
                    failure = error
                }
            }
            if let failure { throw failure.exitCode }
        }
    }

    /// The nodes that `--node` names.
    func nodes(in directory: Directory) throws -> [Directory.Node] {
        node == "all" ? directory.nodes : [try directory.node(named: node)]
    }
}

extension Optional<TimeOption> {
    /// The time in whole milliseconds; 0 if the option is missing.
    func milliseconds(_ option: String) throws -> UInt32 {
        guard let self else { return 0 }
        let milliseconds = self.span.wholeMilliseconds
        guard let value = UInt32(exactly: milliseconds) else {
            throw InputError("\(option): longer than 49 days")
        }
        return value
    }
}

extension Directory {
    /// The node of this name.
    func node(named name: String) throws -> Node {
        guard let node = nodes.first(where: { $0.name == name }) else {
            let known = nodes.map(\.name).joined(separator: ", ")
            throw InputError("node \(name) does not exist; the nodes are: \(known)")
        }
        return node
    }
}

struct InjectLink: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "link",
        abstract: "Delay, slow down or drop the messages that a node sends to another.",
        discussion: """
            EXAMPLE
              tenon drill inject link --node n1 --to n3 --cut
              tenon drill inject link --node n1 --to all --delay 200ms --jitter 500ms --loss 50
            """)

    @OptionGroup var options: FaultOptions
    @Option(help: "The receiving node, or `all`.") var to: String
    @Option(help: "The delay of each message, at most 60s.") var delay: TimeOption?
    @Option(help: "The largest random addition to the delay. Messages keep their order.")
    var jitter: TimeOption?
    @Option(help: "The number of lost messages per thousand.") var loss: UInt16 = 0
    @Option(help: "The largest throughput in bytes per second.") var bytesPerSecond: UInt64 = 0
    @Flag(help: "Drop all messages, but keep connections open.") var cut = false

    func validate() throws {
        try require(loss <= 1_000, "--loss must be at most 1000.")
        try require(
            cut || delay != nil || jitter != nil || loss > 0 || bytesPerSecond > 0,
            "Use --cut, --delay, --jitter, --loss or --bytes-per-second.")
    }

    func run() async throws {
        try await options.order { directory in
            var fault = LinkDisorder(
                peer: to == "all" ? NodeID(0) : try directory.node(named: to).id)
            fault.delayMilliseconds = try bounded(delay, "--delay")
            fault.jitterMilliseconds = try bounded(jitter, "--jitter")
            fault.lossPerMille = loss
            fault.bytesPerSecond = bytesPerSecond
            fault.isCut = cut
            return .link(fault)
        }
    }

    private func bounded(_ time: TimeOption?, _ option: String) throws -> UInt32 {
        let milliseconds = try time.milliseconds(option)
        guard milliseconds <= LinkDisorder.millisecondsMax else {
            throw InputError("\(option): at most \(LinkDisorder.millisecondsMax) ms")
        }
        return milliseconds
    }
}

struct InjectDisk: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "disk",
        abstract: "Slow down, hang, fail or fill the disk of a node.",
        discussion: """
            EXAMPLE
              tenon drill inject disk --node n2 --stall 100ms
              tenon drill inject disk --node n2 --for 20s --fill
            """)

    @OptionGroup var options: FaultOptions
    @Option(help: "The additional time of each sync, at most 60s.") var stall: TimeOption?
    @Flag(help: "Let no write and no sync end.") var hang = false
    @Flag(help: "Fail the next write or sync. If the log is hit, the process exits.")
    var fail = false
    @Flag(help: "Report a full disk.") var fill = false
    @Flag(help: "Affect only the log, not the tables.") var logOnly = false

    func validate() throws {
        let count = (stall == nil ? 0 : 1) + [hang, fail, fill].count { $0 }
        try require(count == 1, "Use one of --stall, --hang, --fail and --fill.")
    }

    func run() async throws {
        let kind: DiskDisorder.Kind
        if stall != nil {
            let milliseconds = try stall.milliseconds("--stall")
            guard milliseconds <= DiskDisorder.stallMillisecondsMax else {
                throw ValidationError("--stall must be at most 60s; use --hang for more.")
            }
            kind = .stall(milliseconds: milliseconds)
        } else {
            kind = hang ? .hang : fail ? .fail : .fill
        }
        try await options.order { _ in .disk(DiskDisorder(kind, isLogOnly: logOnly)) }
    }
}

struct InjectClock: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clock",
        abstract: "Set the wall clock of a node wrong.",
        discussion: """
            EXAMPLE
              tenon drill inject clock --node n3 --shift=-1h
              tenon drill inject clock --node n1 --shift 10s --drift 500
            """)

    @OptionGroup var options: FaultOptions
    @Option(help: "The error of the clock: 10s is ahead, -1h is behind.") var shift = "0"
    @Option(help: "The drift in microseconds per second; negative values are slow.") var drift:
        Int32 =
            0

    func run() async throws {
        guard let shiftMilliseconds = InjectClock.milliseconds(shift),
            abs(drift) <= ClockDisorder.driftPartsPerMillionMax
        else {
            throw ValidationError(
                "Use --shift 10s or --shift=-1h, and a --drift of at most 100000.")
        }
        try await options.order { _ in
            .clock(
                ClockDisorder(shiftMilliseconds: shiftMilliseconds, driftPartsPerMillion: drift))
        }
    }

    /// Parses a time such as `10s`, `-1h` or `0`. Returns nil if the text is not a time, or if the
    /// time exceeds the largest shift of a clock.
    static func milliseconds(_ text: String) -> Int64? {
        if text == "0" { return 0 }
        let isBehind = text.hasPrefix("-")
        guard let time = TimeOption(argument: isBehind ? String(text.dropFirst()) : text) else {
            return nil
        }
        let magnitude = Int64(clamping: time.span.wholeMilliseconds)
        guard magnitude <= ClockDisorder.shiftMillisecondsMax else { return nil }
        return isBehind ? -magnitude : magnitude
    }
}

struct InjectClients: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clients",
        abstract: "Stop answering clients.",
        example: "tenon drill inject clients --node n1 --for 10s --cut")

    @OptionGroup var options: FaultOptions
    @Flag(help: "Drop all requests of clients.") var cut = false

    func validate() throws {
        try require(cut, "Use --cut.")
    }

    func run() async throws { try await options.order { _ in .clientsCut } }
}

/// `tenon drill clear`: ends injected faults.
struct DrillClear: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "clear",
        abstract: "End all injected faults.",
        example: "tenon drill clear --node all")

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "The name of the node, or `all`.") var node = "all"

    func run(with client: TenonClient) async throws {
        let directory = try await client.describe()
        let targets = node == "all" ? directory.nodes : [try directory.node(named: node)]
        var failure: TenonError?
        for target in targets {
            do throws(TenonError) {
                try await client.clearFaults(on: target.id)
                print("\(target.name) has no faults")
            } catch {
                Console.error("cannot clear the faults of \(target.name): \(error)")
                failure = error
            }
        }
        if let failure { throw failure.exitCode }
    }
}
