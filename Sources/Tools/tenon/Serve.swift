internal import ArgumentParser
internal import Foundation
internal import Logging
internal import TenonCore
import TenonDrillSuite
import TenonSecurity
import TenonServer
import TenonTerminal
import TenonText
import UnixSignals

/// `tenon serve`: runs one node of a cluster. SIGTERM and SIGINT stop the node cleanly.
struct Serve: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "serve",
        abstract: "Run one node of a cluster.",
        discussion: """
            Start one of three founding nodes, with its folder from `tenon cert node` in ./n1/certs:
              tenon serve --name n1 --data ./n1 --listen 127.0.0.1:7501 \\
                --cluster n1=127.0.0.1:7501,n2=127.0.0.1:7502,n3=127.0.0.1:7503

            Join an existing cluster, with a token from `tenon node invite`:
              tenon serve --name n4 --data ./n4 --listen 127.0.0.1:7504 --join-token n4.token

            Use two networks. In --cluster, write n4=10.0.0.4:7501+10.1.0.4:7501:
              tenon serve --name n4 --data ./n4 --listen 0.0.0.0:7501 --join-token n4.token \\
                --advertise 10.0.0.4:7501,10.1.0.4:7501

            Join as a witness, which votes but stores no data:
              tenon serve --name n5 --data ./n5 --listen 127.0.0.1:7505 --join-token n5.token \\
                --witness --locality city=third,dc=t1

            A setting comes from its flag, from the environment (TENON_NAME, TENON_DATA, …), or \
            from the JSON file of --config, in this order. The node logs to standard error. \
            SIGTERM and SIGINT stop it cleanly.
            """)

    @Option(help: "The name of the node, unique in the cluster.") var name: String?
    @Option(help: "The data directory; the node creates it.") var data: String?
    @Option(help: "Up to 4 addresses for clients and other nodes: HOST:PORT,[IPV6]:PORT,…")
    var listen: String?
    @Option(help: "All founders: NAME=HOST:PORT,… Equal at first; later, addresses may change.")
    var cluster: String?
    @Option(
        help: """
            How long empty founders wait for a member with data; never forbids a new cluster \
            (default: 3s at a node's first start; never later, or if --node-certs is read-only).
            """)
    var foundingWait: String?
    @Option(help: "Join with this file from `tenon node invite` (instead of --cluster).")
    var joinToken: String?
    @Option(help: "The folder with node.pem, node.key and ca.pem (default: DATA/certs).")
    var nodeCerts: String?
    @Option(help: "The master key for encryption at rest: file:PATH or command:PROGRAM.")
    var masterKey: String?
    @Option(help: "An earlier master key, which opens the data directory until `tenon key rewrap`.")
    var oldMasterKey: String?
    @Option(help: "Join at these nodes, if there is no token or its addresses are old: HOST:PORT,…")
    var join: String?
    @Flag(help: "Join as a witness: its replicas vote and keep the log, but store no data.")
    var witness = false
    @Option(
        help: "The addresses at which other nodes and clients reach this node (default: --listen)."
    )
    var advertise: String?
    @Option(help: "The place of the node: city=shanghai,dc=sh1,host=h7") var locality: String?
    @Option(help: "The number of tablets of a new cluster (default: 1). Equal on all founders.")
    var tablets: String?
    @Option(help: "How long old versions stay readable: 500ms, 60s, 5m, 2h (default: 60s).")
    var retention: String?
    @Option(
        help: """
            The longest time for a scan or an export (default: 1h, or 100s for each tablet of the \
            cluster if that is longer).
            """)
    var scanRetention: String?
    @Option(help: "Keyspaces to treat as under a legal hold, after a recovery: accounts,orders.")
    var assumeHold: String?
    @Option(help: "A JSON file with settings.") var config: String?
    @Option(help: "The size of a log segment (default: 64MiB).") var segmentBytes: String?
    @Option(help: "The number of log segments (default: 8).") var segments: String?
    @Option(help: "The size at which a memtable is written to disk (default: 32MiB).")
    var memtableBytes: String?
    @Option(help: "The memory budget (default: 2GiB, or half of a container's limit if less).")
    var memoryBytes: String?
    @Option(help: "The size of the block cache (default: an eighth of --memory-bytes).")
    var cacheBytes: String?
    @Option(help: "Refuse requests that would wait longer for their turn (default: 200ms).")
    var queueWait: String?
    @Option(help: "The pause between slow comparisons of all replicas, or never (default: 7d).")
    var compareEvery: String?
    @Flag(help: "Compress log entries on full WAN links. Their lengths can then reveal values.")
    var compressLinks = false
    @Flag(help: "Send each entry to all followers at once, not only to the fastest quorum.")
    var replicateAtOnce = false
    @Option(help: "The size of the log entries kept for slow followers (default: 32MiB).")
    var retainedLogBytes: String?
    @Option(
        help: """
            The requests/s of the cluster from which load splits and moves tablets; 0 for never \
            (default: 2500). Equal on all nodes.
            """)
    var balanceAbove: String?
    @Option(help: "The cores that decide the numbers of threads (default: all usable cores).")
    var cores: String?
    @Option(help: "Threads for sockets and TLS; 0 uses the event loop (default: by --cores).")
    var ioThreads: String?
    @Option(help: "Threads for writes and reads; 0 uses the event loop (default: by --cores).")
    var workerThreads: String?
    @Option(help: "Threads that read from the disk (default: by --cores).")
    var readThreads: String?
    @Option(help: "Threads that write memtables to the disk (default: by --cores).")
    var flushThreads: String?
    @Option(help: "Threads for compactions and snapshots (default: by --cores).")
    var compactionThreads: String?
    @Option(help: "The requests from which a turn uses workers; 0 for always (default: 32).")
    var workerThreshold: String?
    @Option(help: "trace, debug, info, warning or error (default: info).") var logLevel: String?
    @Option(help: "text or json (default: text).") var logFormat: String?
    @Option(help: "The time from which `tenon slow` lists a request (default: 100ms).")
    var slow: String?
    @Option(
        help: """
            The address for metrics, health, console and HTTP: HOST:PORT or off \
            (default: 127.0.0.1, and the port of --listen + 100).
            """)
    var http: String?
    @Option(help: "The names of proxies before the HTTP address: NAME,…") var httpHost: String?
    @Flag(
        help: "Accept HTTPS clients on the network that have a service token, but no certificate.")
    var httpTokenAlone = false
    @Flag(help: "Use no TLS and no audit log, and take every client for admin. Only on loopback.")
    var insecure = false
    @Flag(help: "Allow core dumps, which contain keys and values.") var allowCoreDumps = false
    @Flag(help: "Accept a data directory in memory (tmpfs).")
    var allowVolatile = false
    @Flag(help: "Accept `tenon drill inject`. Only for tests.")
    var enableFaultInjection = false

    @Option(help: "Delay messages to other nodes, in ms one way: 2=7,3=15. Only for tests.")
    var distances: String?
    @Option(help: "Lengthen heartbeats and elections, equally on all nodes. Only for tests.")
    var timerFactor: String?

    func validate() throws {
        try require(
            !JoinToken.isToken(joinToken ?? ""),
            "Give --join-token the name of a file, because `ps` would show the token's private key."
        )
    }

    func run() async throws {
        try Serve.plantRequestedFault()
        let settings: ServeSettings
        do {
            settings = try await ServeSettings.load(flags: flags, file: config)
            try settings.checkNameOfNewNode()
        } catch {
            throw ValidationError("\(error)")
        }
        guard let level = Logger.Level(rawValue: settings.logLevel) else {
            throw ValidationError("log-level: \"\(settings.logLevel)\" is not a log level")
        }
        let log = NodeLog(settings.logFormat, node: settings.name)
        defer { log.flush() }
        var logger = Logger(label: "tenon") { _ in log }
        logger.logLevel = level
        if let warning = Optimisation.warning { logger.warning("\(warning)") }
        try await joinCluster(settings, logger)
        // A signal during the start waits in the sequence until the node runs.
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
        do {
            try await TenonServer(settings: settings, logger: logger).run {
                for await _ in signals { break }
            }
        } catch let error as ServerError {
            log.append(plain: "tenon: \(error)")
            throw error.exitCode
        }
    }

    /// Breaks one rule of the engine on purpose, for the negative control of a drill. The
    /// environment variable `TENON_PLANT` names the planted fault. Only a build with the trait
    /// `PlantedFaults` supports this.
    static func plantRequestedFault() throws {
        guard let name = ProcessInfo.processInfo.environment["TENON_PLANT"], !name.isEmpty else {
            return
        }
        #if PLANTED_FAULTS
            guard let fault = PlantedFault(name: name) else {
                throw ValidationError("TENON_PLANT: there is no planted fault \(name)")
            }
            unsafe plantedFault = fault
            Console.note("\(NegativeControl.announcement) \(name)")
        #else
            throw ValidationError(
                "TENON_PLANT=\(name): this program cannot break its rules; build it with "
                    + "`swift build -c release --traits PlantedFaults`")
        #endif
    }

    /// The settings on the command line. The property `logLevel` has the setting `log-level`.
    var flags: [String: String] {
        var flags: [String: String] = [:]
        // The label of a wrapped property begins with an underscore.
        for case (let label?, let wrapper) in Mirror(reflecting: self).children
        where label != "_config" {
            let name = label.dropFirst().map { $0.isUppercase ? "-" + $0.lowercased() : "\($0)" }
                .joined()
            if let option = wrapper as? Option<String?> { flags[name] = option.wrappedValue }
            if (wrapper as? Flag<Bool>)?.wrappedValue == true { flags[name] = "true" }
        }
        return flags
    }
}

extension ServerError {
    /// The exit code of `tenon serve`. The service in `deploy/packaging` restarts the node
    /// after code 1, but not after code 2.
    var exitCode: ExitCode { ExitCode(isFinal ? 2 : 1) }
}
