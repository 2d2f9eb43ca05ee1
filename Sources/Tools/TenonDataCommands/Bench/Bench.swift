import ArgumentParser
import FoundationEssentials
import Glibc
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonTerminal
import TenonText
import TenonWire

/// The operations of a benchmark's clients.
enum BenchWorkload: String, ExpressibleByArgument, CaseIterable, Sendable {
    case put, get, mixed, scan
    case conditionalPut = "conditional-put"
    case transfer, closure, payment, job, queue, sessions, window
    case dailySet = "daily-set"

    /// The load that ``AgingBench`` runs; nil for the workloads of ``BenchRun``.
    var aging: AgingLoad.Kind? { AgingLoad.Kind(rawValue: rawValue) }

    /// Whether the workload has accounts, whose sum must stay the same.
    var movesMoney: Bool { [.transfer, .closure, .payment].contains(self) }
}

/// The threads that run the tasks of a benchmark's clients.
enum BenchExecutor: String, ExpressibleByArgument, CaseIterable, Sendable {
    /// The thread of the client library: see ``TenonClient/taskExecutor``.
    case client
    /// The threads of Swift's default executor.
    case global
}

struct Bench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure the throughput and latency of a cluster.",
        discussion: """
            Each client has one request in flight. With --rate, requests are due at fixed times, \
            and latency counts from the due time. Requests that still wait for a client after \
            --seconds are reported as not sent, and have no latency.

            mixed has half puts and half gets, and a scan reads 100 keys. A conditional-put names \
            the version that it replaces. A transfer adds to two of --keys accounts, and a closure \
            first reads both. A payment has a business key, a debit with a bound, a credit, and \
            two statement entries with a text of --value-size. A job is enqueued, and its client \
            waits until a worker of the queue has got it.

            At the end, the command reads every written value back. It checks that the sum of the \
            accounts is unchanged, that a sample of the payments is in the statements, and that \
            the queue is empty. The exit code is 1 if a check fails.

            The benchmark changes no other keys: it uses a new range behind --key-prefix, and \
            deletes the range at the end. With --keep-keys, it takes the whole prefix, which must \
            be empty the first time, and leaves its keys for later runs.

            The command needs a role that sees the status, such as monitor, and access to its \
            keys, such as the role all-data.

            The workloads queue, sessions, window and daily-set age: they keep --keys live keys, \
            and remove older ones by deletes, expiry, range deletions and replacement. They write \
            until --history is reached, not for --seconds. After --rest, they report the space and \
            the memory of each node, and the cost of a read of ten keys.

            EXAMPLES
              tenon bench --local 3 --workload put --clients 256 --value-size 100 \\
                --keys 1000000 --seconds 30
              tenon bench --keyspace accounts --key-prefix sh/ --workload get --clients 1
              tenon bench --workload get --clients 1024 --client-threads 4
              tenon bench --workload put --clients 32 --connections 32
              tenon bench --local 3 --workload payment --keys 10000 --history 4
              tenon bench --local 3 --workload queue --clients 8 --keys 100000 --history 20
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(help: "The operation of each client.")
    var workload: BenchWorkload
    @Option(help: "The number of clients.")
    var clients = 256
    @Option(
        help: ArgumentHelp(
            "Spread the clients over n threads, each with its own connections.", valueName: "n"))
    var clientThreads = 1
    @Option(
        help: ArgumentHelp(
            "Spread the clients over n connections to each node (default: one for each thread)."
                + " From --client-threads to 256, and at most --clients.",
            valueName: "n"))
    var connections: Int?
    @Option(help: "Run the clients on the client library's thread, or on Swift's global executor.")
    var executor = BenchExecutor.client
    @Option(help: ArgumentHelp("The size of each value.", valueName: "bytes"))
    var valueSize = 100
    @Option(help: "The number of different keys.")
    var keys = 1_000_000
    @Flag(help: "Use a few keys very often, and most keys seldom.")
    var skewed = false
    @Option(help: "The keyspace of a running cluster.")
    var keyspace = "default"
    @Option(help: "The prefix of all keys, for example to measure one home of the keyspace.")
    var keyPrefix = ""
    @OptionGroup var form: KeyForm
    @Flag(help: "Spread the keys over all of --key-prefix, and keep them after the run.")
    var keepKeys = false
    @Option(help: ArgumentHelp("Watch this number of keys during the measurement.", valueName: "n"))
    var watches = 0
    @Option(help: "The duration of the measurement.")
    var seconds = 30.0
    @Option(
        help: ArgumentHelp("The operations per second of all clients together.", valueName: "ops"))
    var rate: Double?
    @Option(
        help: ArgumentHelp(
            "Write n times the live keys of an aging workload (default: 10). For payment, first "
                + "store n payments from each account (default: 0).",
            valueName: "n"))
    var history: Int?
    @Option(
        help: .time(
            "The time without writes after an aging workload; more than the retention (default: 90s)."
        ))
    var rest: TimeOption?
    @Option(
        help: ArgumentHelp(
            "Start a temporary cluster with this number of nodes.", valueName: "nodes"))
    var local: Int?
    @Option(help: ArgumentHelp("The number of tablets of the temporary cluster.", valueName: "n"))
    var tablets = 1
    @Option(help: ArgumentHelp("The parent folder for the temporary cluster.", valueName: "folder"))
    var dir: String?
    @Flag(help: "Accept a file system in memory (tmpfs).")
    var allowVolatile = false
    @Option(
        help: ArgumentHelp(
            "Also report latencies without the pauses of this machine and of this folder's disk.",
            valueName: "folder"))
    var probe: String?
    @OptionGroup var output: Output

    /// The longest prefix, in bytes. It leaves space for the room and for the keys of any workload.
    private static let prefixBytesMax = Limits.keyBytesMax - 128

    /// The longest text of a payment or a job, in bytes. A payment has two copies of its text.
    private static let textBytesMax = 65_536
    /// The most keys whose versions the clients of conditional puts keep in memory.
    private static let versionsMax = 100_000_000
    private static let earlierPaymentsMax = 1_000_000_000_000

    private var historyOrDefault: Int { history ?? (workload.aging == nil ? 0 : 10) }

    func validate() throws {
        try require(
            (1...10_000).contains(clients) && keys > 0,
            "--clients must be from 1 to 10000, and --keys above 0.")
        // With these bounds, all nanoseconds and counts of requests fit into an integer.
        try require(
            seconds > 0 && seconds <= 1e9, "--seconds must be above 0, and at most 1000000000.")
        try require(
            (0.001...1e9).contains(rate ?? 1),
            "--rate must be from 0.001 to 1000000000. For the highest rate, omit the option.")
        try require(
            (1...min(clients, 256)).contains(clientThreads),
            "--client-threads must be from 1 to 256, and at most --clients.")
        try require(
            (clientThreads...min(clients, 256)).contains(connections ?? clientThreads),
            "--connections must be from --client-threads to 256, and at most --clients.")
        try require(
            (1...Limits.valueBytesMax).contains(valueSize),
            "--value-size must be from 1 to \(Limits.valueBytesMax).")
        try require(
            (0...keys).contains(watches), "--watches must be from 0 to the number of --keys.")
        try require(
            (1...ClusterLayout.nodesMax).contains(local ?? 1),
            "--local must be from 1 to \(ClusterLayout.nodesMax).")
        try require(
            local == nil || connection.endpoints == nil, "Use either --local or --endpoints.")
        try require(
            local == nil || keyspace == "default",
            "A temporary cluster (--local) has only the keyspace default.")
        try require(
            form.key(keyPrefix, "--key-prefix").tenonBytes.count <= Self.prefixBytesMax,
            "--key-prefix may have at most \(Self.prefixBytesMax) bytes.")
        try validateWorkload()
    }

    private func validateWorkload() throws {
        if [.closure, .payment].contains(workload) {
            try require(keys >= 2, "For this workload, --keys must be at least 2.")
        }
        if [.payment, .job].contains(workload) {
            try require(
                valueSize <= Self.textBytesMax,
                "For this workload, --value-size must be at most \(Self.textBytesMax).")
        }
        switch workload {
        case .conditionalPut:
            try require(
                (clients...Self.versionsMax).contains(keys),
                "For this workload, --keys must be from --clients to \(Self.versionsMax).")
        case .payment:
            try require(
                (0...Self.earlierPaymentsMax / keys).contains(historyOrDefault),
                "--history times --keys must be from 0 to \(Self.earlierPaymentsMax).")
        case .job:
            try require(
                clients <= BenchQueue.clientsMax,
                "For this workload, --clients must be at most \(BenchQueue.clientsMax).")
            try require(
                keyPrefix.isEmpty && !keepKeys,
                "Use the workload job without --key-prefix and --keep-keys, because a queue "
                    + "chooses its own keys.")
        case .queue, .sessions, .window, .dailySet: try validateAging()
        case .put, .get, .mixed, .scan, .transfer, .closure: break
        }
    }

    private func validateAging() throws {
        guard rate == nil, probe == nil, watches == 0, !skewed else {
            throw ValidationError(
                "Use the workload \(workload.rawValue) without --rate, --probe, --watches and --skewed."
            )
        }
        try require(
            historyOrDefault > 0 && historyOrDefault <= AgingLoad.recordsMax / keys,
            "--history times --keys must be from 1 to \(AgingLoad.recordsMax).")
        // A transaction can contain two values.
        try require(
            (AgingLoad.digits...Limits.valueBytesMax / 2).contains(valueSize),
            "For this workload, --value-size must be from \(AgingLoad.digits) to "
                + "\(Limits.valueBytesMax / 2).")
    }

    func run() async throws {
        if let warning = Optimisation.warning { Console.note("warning: \(warning)") }
        guard let local else {
            try await connection.withClient(defaultTimeout: .seconds(30), measure)
            return
        }
        try await withFolder { folder in
            try await reportingClusterErrors {
                try await LocalCluster.withOwned(
                    directory: folder, request: request(nodes: local)
                ) { cluster in
                    var connection = connection
                    connection.endpoints = cluster.endpoints.joined(separator: ",")
                    (connection.certs, connection.insecure) = (
                        cluster.certificates, cluster.layout.isInsecure
                    )
                    try await connection.withClient(defaultTimeout: .seconds(30), measure)
                }
            }
        }
    }

    /// The temporary cluster that `--local` asks for.
    func request(nodes: Int) -> LocalCluster.Request {
        LocalCluster.Request(
            nodes: nodes, tablets: tablets,
            serveOptions: allowVolatile ? [ClusterLayout.volatileFolder] : [])
    }

    /// Runs `body` with a folder for the temporary cluster. Then removes the folder, also after an
    /// interrupt. After a wrong value, the folder stays, because it contains the evidence.
    func withFolder(_ body: (String) async throws -> Void) async throws {
        let parent = dir ?? FileManager.default.currentDirectoryPath
        if LocalFile.isVolatile(parent), !allowVolatile {
            throw Exit.notApplied.reporting(
                "\(parent) is on a file system in memory, where a sync costs nothing: name "
                    + "another folder with --dir, or use --allow-volatile")
        }
        let folder = parent + "/.tenon-bench-\(getpid())"
        try await withInterruptCleanUp {
            // The nodes end first, because a running node could write to the folder again.
            try? LocalCluster.open(directory: folder).kill()
            try? LocalFile.remove(folder)
        } body: {
            do {
                try await body(folder)
                try? LocalFile.remove(folder)
            } catch let exit as ExitCode where exit == Exit.negative {
                Console.note("the data and logs of the nodes are in \(folder)")
                throw exit
            } catch {
                try? LocalFile.remove(folder)
                throw error
            }
        }
    }

    private func refuseDefaultLifetime(_ client: TenonClient) async throws {
        let directory = try await client.describeAtLeader()
        guard let id = directory.keyspace(named: keyspace)?.id,
            directory.safeguards[id].defaultLifetime != nil
        else { return }
        throw InputError(
            "the keyspace has a default TTL, so expired values would count as wrong: choose "
                + "another --keyspace")
    }

    private func measure(_ client: TenonClient) async throws {
        try await refuseDefaultLifetime(client)
        let chosen = try form.key(keyPrefix, "--key-prefix").tenonBytes
        let prefix = workload == .job ? BenchQueue.roomPrefix : chosen
        let space = client.keyspace(keyspace)
        let job = BenchJob(
            plan: BenchPlan(
                workload: workload, keyspace: keyspace, clients: clients,
                clientThreads: clientThreads, connections: connections ?? clientThreads,
                executor: executor, keys: BenchKeys(count: UInt64(keys), valueSize: valueSize),
                seconds: seconds, rate: rate, isSkewed: skewed),
            watches: watches, probe: probe, history: historyOrDefault,
            rest: rest?.duration ?? .seconds(90),
            output: output)
        if workload != .job, keepKeys || local != nil {
            try await job.run(client, in: .lasting(prefix, in: space))
        } else {
            try await BenchRoom.withTemporary(under: prefix, in: space) {
                try await job.run(client, in: $0)
            }
        }
    }
}
