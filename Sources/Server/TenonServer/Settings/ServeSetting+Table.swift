import TenonCore
import TenonLog
import TenonNode
import TenonNodeSettings
import TenonSecurity
import TenonText
import TenonWire

extension ServeSetting {
    /// All settings, in the order of the help. Their values are stored in this order, too.
    package static let all = membership + history + storage + traffic + threads + access + tests

    /// The founders, which a node that joins does not need.
    static let cluster = text(
        "cluster", "All founders: NAME=HOST:PORT,… Equal at first; later, addresses may change."
    ) { $0.members = try ServeSettings.memberList($1) }

    private static let membership: [Self] = [
        required("name", "The name of the node, unique in the cluster.") { $0.name = $1 },
        required("data", "The data directory; the node creates it.") { $0.data = $1 },
        required(
            "listen", "Up to 4 addresses for clients and other nodes: HOST:PORT,[IPV6]:PORT,…"
        ) { $0.listens = try NetworkAddress.list(parsing: $1) },
        cluster,
        text(
            "founding-wait",
            "How long empty founders wait for a member with data; never forbids a new cluster "
                + "(default: 3s at a node's first start; never later, or if --node-certs is "
                + "read-only)."
        ) { settings, text in
            settings.hasFoundingWait = true
            switch text {
            case "never": settings.engine.foundingWait = nil
            case "0", "0ms", "0s": settings.engine.foundingWait = TimeSpan.zero
            default: settings.engine.foundingWait = try time(text)
            }
        },
        flag(
            "migrate",
            "Migrate data below cluster version 6. First stop all nodes, and copy their data."
        ) { $0.engine.mayMigrate = $1 },
        text("migrate-without", "Members that are lost, so --migrate does not await them: NAME,…") {
            $0.engine.migratesWithout = $1.split { $0 == "," || $0 == " " }.map(String.init)
        },
        text("join-token", "Join with this file from `tenon node invite` (instead of --cluster).") {
            $0.joinToken = Secret(Bytes($1))
        },
        text("node-certs", "The folder with node.pem, node.key and ca.pem (default: DATA/certs).") {
            $0.certificates = $1
        },
        text("master-key", "The master key for encryption at rest: file:PATH or command:PROGRAM.") {
            $0.masterKey = $1
        },
        text(
            "old-master-key",
            "An earlier master key, which opens the data directory until `tenon key rewrap`."
        ) { $0.oldMasterKey = $1 },
        text(
            "join",
            "Join at these nodes, if there is no token or its addresses are old: HOST:PORT,…"
        ) { $0.join = $1 },
        flag(
            "witness", "Join as a witness: its replicas vote and keep the log, but store no data."
        ) { $0.isWitness = $1 },
        text(
            "advertise",
            "The addresses at which other nodes and clients reach this node (default: --listen)."
        ) { $0.advertisedAddresses = try NetworkAddress.list(parsing: $1) },
        text("locality", "The place of the node: city=shanghai,dc=sh1,host=h7") { settings, text in
            do throws(LocalityError) {
                settings.locality = try Locality(parsing: text).description
            } catch {
                throw InputError(error.problem)
            }
        },
        integer(
            "tablets", "The number of tablets of a new cluster (default: 1). Equal on all founders."
        ) { $0.tablets = $1 },
    ]

    private static let history: [Self] = [
        time(
            "retention", "How long old versions stay readable: 500ms, 60s, 5m, 2h (default: 60s)."
        ) { $0.engine.retention = $1 },
        time(
            "scan-retention",
            "The longest time for a scan or an export (default: 1h, or 100s for each tablet of the "
                + "cluster if that is longer)."
        ) { $0.engine.scanRetention = $1 },
        text(
            "assume-hold",
            "Keyspaces to treat as under a legal hold, after a recovery: accounts,orders."
        ) { $0.engine.assumedHolds = $1.split(separator: ",").map(String.init) },
    ]

    private static let storage: [Self] = [
        size("segment-bytes", "The size of a log segment (default: 64MiB).") { settings, bytes in
            let smallest = LogConfiguration.smallestServingSegmentBytes
            guard (smallest...1 << 30).contains(bytes), bytes.isMultiple(of: 4_096) else {
                throw InputError(
                    "\(bytes) is not a multiple of 4096 from \(smallest) (what the largest write "
                        + "needs) to \(1 << 30): leave it out, or give one")
            }
            settings.segmentBytes = bytes
        },
        integer("segments", in: 5...1_024, "The number of log segments (default: 8).") {
            $0.segments = $1
        },
        size(
            "memtable-bytes", from: 64 << 10,
            "The size at which a memtable is written to disk (default: 32MiB)."
        ) { $0.sizes.memtableBytes = $1 },
        size(
            "memory-bytes",
            "The memory budget (default: 2GiB, or half of a container's limit if less)."
        ) { $0.sizes.memoryBytes = $1 },
        size("cache-bytes", "The size of the block cache (default: an eighth of --memory-bytes).") {
            $0.sizes.cacheBytes = $1
        },
    ]

    private static let traffic: [Self] = [
        time(
            "queue-wait", "Refuse requests that would wait longer for their turn (default: 200ms)."
        ) { $0.engine.queueWait = $1 },
        text(
            "compare-every",
            "The pause between slow comparisons of all replicas, or never (default: 7d)."
        ) { $0.engine.comparisonInterval = $1 == "never" ? nil : try time($1) },
        flag(
            "compress-links",
            "Compress log entries on full WAN links. Their lengths can then reveal values."
        ) { $0.engine.compressesLinks = $1 },
        flag(
            "replicate-at-once",
            "Send each entry to all followers at once, not only to the fastest quorum."
        ) { $0.engine.isThrifty = !$1 },
        size(
            "retained-log-bytes",
            "The size of the log entries kept for slow followers (default: 32MiB)."
        ) { $0.sizes.retainedLogBytes = $1 },
        integer(
            "balance-above",
            "The requests/s of the cluster from which load splits and moves tablets; 0 for never "
                + "(default: 2500). Equal on all nodes."
        ) { settings, rate in
            guard rate >= 0 else {
                throw InputError("\(rate) is negative: give requests per second, or 0 for never")
            }
            settings.engine.balanceAboveRate = rate
        },
    ]

    /// `cores` replaces the whole plan, so it comes first.
    private static let threads: [Self] = [
        integer(
            "cores", in: 1...ThreadPlan.coresMax,
            "The cores that decide the numbers of threads (default: all usable cores)."
        ) { $0.threads = ThreadPlan(cores: $1) },
        integer(
            "io-threads", in: 0...ThreadPlan.threadsMax,
            "Threads for sockets and TLS; 0 uses the event loop (default: by --cores)."
        ) { $0.threads.ioThreads = $1 },
        integer(
            "worker-threads", in: 0...ThreadPlan.threadsMax,
            "Threads for writes and reads; 0 uses the event loop (default: by --cores)."
        ) { $0.threads.workerThreads = $1 },
        integer(
            "read-threads", in: 1...ThreadPlan.threadsMax,
            "Threads that read from the disk (default: by --cores)."
        ) { $0.threads.readThreads = $1 },
        integer(
            "flush-threads", in: 1...ThreadPlan.threadsMax,
            "Threads that write memtables to the disk (default: by --cores)."
        ) { $0.threads.flushThreads = $1 },
        integer(
            "compaction-threads", in: 1...ThreadPlan.threadsMax,
            "Threads for compactions and snapshots (default: by --cores)."
        ) { $0.threads.compactionThreads = $1 },
        integer(
            "worker-threshold", in: 0...ThreadPlan.thresholdMax,
            "The requests from which a turn uses workers; 0 for always (default: 32)."
        ) { $0.threads.workerThreshold = $1 },
    ]

    /// The ways in which operators watch and reach the node.
    private static let access: [Self] = [
        text("log-level", "trace, debug, info, warning or error (default: info).") {
            $0.logLevel = $1
        },
        text("log-format", "text or json (default: text).") { settings, text in
            guard let format = NodeLog.Format(rawValue: text) else {
                throw InputError("\"\(text)\": write text or json")
            }
            settings.logFormat = format
        },
        time("slow", "The time from which `tenon slow` lists a request (default: 100ms).") {
            $0.engine.slowBound = $1
        },
        text(
            "http",
            "The address for metrics, health, console and HTTP: HOST:PORT or off "
                + "(default: 127.0.0.1, and the port of --listen + 100)."
        ) { $0.http.choice = $1 == "off" ? .off : .address(try NetworkAddress(parsing: $1)) },
        text("http-host", "The names of proxies before the HTTP address: NAME,…") {
            $0.http.hosts = $1.split(separator: ",").map(String.init)
        },
        flag(
            "http-token-alone",
            "Accept HTTPS clients on the network that have a service token, but no certificate."
        ) { $0.http.acceptsTokenAlone = $1 },
        flag(
            "insecure",
            "Use no TLS and no audit log, and take every client for admin. Only on loopback."
        ) { $0.isInsecure = $1 },
        flag("allow-core-dumps", "Allow core dumps, which contain keys and values.") {
            $0.allowsCoreDumps = $1
        },
    ]

    private static let tests: [Self] = [
        flag("allow-volatile", "Accept a data directory in memory (tmpfs).") {
            $0.allowsVolatile = $1
        },
        flag("enable-fault-injection", "Accept `tenon drill inject`. Only for tests.") {
            $0.takesFaults = $1
        },
        text(
            "distances", "Delay messages to other nodes, in ms one way: 2=7,3=15. Only for tests."
        ) { $0.distances = try distances($1) },
        integer(
            "timer-factor",
            "Lengthen heartbeats and elections, equally on all nodes. Only for tests."
        ) { $0.timerFactor = $1 },
    ]

    /// Parses delays by node number: `2=7,3=15` means 7 ms to node 2 and 15 ms to node 3.
    private static func distances(_ text: String) throws(InputError) -> [NodeID: UInt32] {
        var distances: [NodeID: UInt32] = [:]
        for item in text.split(separator: ",", omittingEmptySubsequences: false)
        where !text.isEmpty {
            let parts = item.split(separator: "=", omittingEmptySubsequences: false)
            guard parts.count == 2, let node = UInt32(parts[0]), node > 0,
                let span = UInt32(parts[1]), span <= LinkDisorder.millisecondsMax,
                distances.updateValue(span, forKey: NodeID(node)) == nil
            else {
                throw InputError(
                    "\"\(item)\" is not of the form NODE=MILLISECONDS, as in 2=7, each node once "
                        + "and not over \(LinkDisorder.millisecondsMax) ms")
            }
        }
        return distances
    }
}
