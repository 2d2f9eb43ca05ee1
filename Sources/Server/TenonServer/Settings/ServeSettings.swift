import TenonKeys
package import TenonSecurity
internal import Configuration
internal import SystemPackage
package import TenonCore
import TenonLog
import TenonNode
import TenonStore
import TenonText
import TenonWire

/// The settings of `tenon serve`. Flags have precedence over environment variables (`TENON_…`),
/// which have precedence over the JSON file of `--config`.
package struct ServeSettings: Sendable {
    /// A node of `--cluster`, with its first address and those in further networks.
    package typealias Member = (name: String, address: NetworkAddress, others: [NetworkAddress])

    package var name: String
    package var data: String
    package var listen: NetworkAddress
    /// The addresses of `--listen` after the first.
    var otherListens: [NetworkAddress] = []
    /// The addresses of `--advertise` after the first.
    private var otherAdvertised: [NetworkAddress] = []
    /// The nodes that form a new cluster. For a member or a joining node, only their addresses count.
    package var members: [Member]
    /// Addresses of nodes in the cluster to join, `HOST:PORT,…`; nil for a node that forms a
    /// cluster.
    package var join: String?
    /// Whether the node joins as a witness (Rule C7). This cannot change after the join.
    package var isWitness = false
    /// The address at which others reach this node, if it differs from `listen`.
    package var advertised: NetworkAddress?
    package var locality = ""
    /// The number of data tablets in a new cluster.
    package var tablets = 1
    /// The settings that only the engine needs. ``nodeConfiguration`` adds the others.
    private var engine = NodeConfiguration(name: "", members: [])
    /// Whether the node works without TLS, and takes every client for `admin`.
    package var isInsecure = false
    /// The folder with the node's certificates, if it is not `certs` in the data folder.
    private(set) var certificates: String?
    /// Whether `--founding-wait` decides if empty founders start, and not a ``FoundingMark``.
    private(set) var hasFoundingWait = true
    /// The token with which the node joins, or the path of its file; nil for none.
    private var joinToken: Secret?
    var allowsCoreDumps = false
    package var allowsVolatile = false
    package var segmentBytes = 64 << 20
    package var segments = 8
    package var memtableBytes = 32 << 20
    var memory = MemoryBudget.standard
    var threads = ThreadPlan(cores: 1)
    package var retainedLogBytes = 32 << 20
    package var logLevel = "info"
    package var logFormat = NodeLog.Format.text
    var http = HTTPSettings()
    /// Whether the node accepts requests for fault injection (``FaultOrder``). For tests and drills
    /// only.
    package var takesFaults = false
    /// The added one-way delay to each node, in milliseconds. For tests and drills only.
    package var distances: [NodeID: UInt32] = [:]
    /// The factor by which the timers of Raft are longer. For tests of slow builds only.
    private var timerFactor = 1

    /// The folder with the node's certificates.
    package var certificateFolder: String { certificates ?? data + "/certs" }

    /// Whether the node joins a cluster, or has joined one. Otherwise the node is a founder.
    package var isJoining: Bool { join != nil || joinToken != nil }

    /// Reads the join token; nil without one. A member never calls this, so the file may be
    /// deleted.
    package func readJoinToken() throws(SecurityError) -> JoinToken? {
        guard let joinToken, let text = joinToken.revealed.text else { return nil }
        return try JoinToken(
            line: JoinToken.isToken(text) ? joinToken : Secret(PrivateFile(path: text).read()))
    }

    /// All settings with their names in the file. The flag of a setting is `--` and the name. The
    /// environment variable is `TENON_` and the name in capitals, with `_` instead of `-`.
    package static let kinds: [(name: String, kind: SettingKind)] = [
        ("name", .text), ("data", .text), ("listen", .text), ("cluster", .text),
        ("join", .text), ("witness", .flag), ("advertise", .text), ("founding-wait", .text),
        ("locality", .text), ("tablets", .integer), ("retention", .text),
        ("scan-retention", .text), ("insecure", .flag), ("assume-hold", .text),
        ("allow-volatile", .flag), ("segment-bytes", .size), ("segments", .integer),
        ("memtable-bytes", .size), ("cache-bytes", .size), ("memory-bytes", .size),
        ("retained-log-bytes", .size), ("balance-above", .integer), ("log-level", .text),
        ("enable-fault-injection", .flag), ("distances", .text), ("node-certs", .text),
        ("join-token", .text), ("allow-core-dumps", .flag), ("http", .text), ("http-host", .text),
        ("http-token-alone", .flag), ("log-format", .text), ("slow", .text),
        ("queue-wait", .text), ("compress-links", .flag), ("compare-every", .text),
        ("master-key", .text), ("old-master-key", .text), ("replicate-at-once", .flag),
        ("cores", .integer), ("io-threads", .integer), ("worker-threads", .integer),
        ("read-threads", .integer), ("flush-threads", .integer), ("compaction-threads", .integer),
        ("worker-threshold", .integer), ("timer-factor", .integer),
    ]

    /// Reads the settings from flags, environment and file.
    ///
    /// - Parameters:
    ///   - flags: the values from the command line, by the name of the setting.
    ///   - file: the path of a JSON file, if any.
    /// - Throws: ``SettingError`` for an unknown key, a missing setting or an invalid value. An
    ///   invalid value never becomes a default.
    package static func load(
        flags: [String: String], file: String?
    ) async throws(SettingError) -> ServeSettings {
        let reader = try SettingReader(flags: flags, file: file, kinds: kinds)
        let (name, data) = (try await reader.required("name"), try await reader.required("data"))
        let listens = try NetworkAddress.list(
            parsing: await reader.required("listen"), setting: "listen")
        var settings = ServeSettings(name: name, data: data, listen: listens[0], members: [])
        settings.otherListens = Array(listens.dropFirst())
        settings.join = try await reader.text("join")
        settings.joinToken = try await reader.text("join-token").map { Secret(Bytes($0)) }
        settings.certificates = try await reader.text("node-certs")
        try await settings.takeUp(\.allowsCoreDumps, reader.flag("allow-core-dumps"))
        try await settings.takeUp(\.isWitness, reader.flag("witness"))
        if let text = try await reader.text("advertise") {
            let list = try NetworkAddress.list(parsing: text, setting: "advertise")
            (settings.advertised, settings.otherAdvertised) = (list[0], Array(list.dropFirst()))
        }
        try await settings.takeMembers(reader)
        settings.locality = try locality(await reader.text("locality") ?? "")
        try await settings.takeUp(\.engine.retention, reader.time("retention"))
        settings.engine.scanRetention = try await reader.time("scan-retention")
        let held = try await reader.text("assume-hold") ?? ""
        settings.engine.assumedHolds = held.split(separator: ",").map(String.init)
        try await settings.takeUp(\.isInsecure, reader.flag("insecure"))
        try await settings.takeUp(\.allowsVolatile, reader.flag("allow-volatile"))
        try await settings.takeUp(\.tablets, reader.integer("tablets"))
        try await settings.takeUp(\.segmentBytes, reader.size("segment-bytes"))
        try await settings.takeUp(\.segments, reader.integer("segments"))
        try await settings.takeMemory(reader)
        if try await reader.text("compare-every") == "never" {
            settings.engine.comparisonInterval = nil
        } else if let interval = try await reader.time("compare-every") {
            settings.engine.comparisonInterval = interval
        }
        try await settings.takeBalance(reader)
        try await settings.takeUp(\.engine.queueWait, reader.time("queue-wait"))
        try await settings.takeUp(\.engine.compressesLinks, reader.flag("compress-links"))
        settings.engine.isThrifty = try await reader.flag("replicate-at-once") != true
        settings.threads = try await ThreadPlan(reader)
        try await settings.takeMonitoring(reader)
        try await settings.takeMasterKeys(reader)
        try await settings.takeUp(\.takesFaults, reader.flag("enable-fault-injection"))
        settings.distances = try distances(await reader.text("distances") ?? "")
        try await settings.takeUp(\.timerFactor, reader.integer("timer-factor"))
        try settings.check()
        return settings
    }

    /// Reads the members of `--cluster`, which a node that joins does not need.
    private mutating func takeMembers(_ reader: SettingReader) async throws(SettingError) {
        switch try await reader.text("founding-wait") {
        case nil:
            hasFoundingWait = false
            // A running member connects at least every two seconds.
            engine.foundingWait = .seconds(3)
        case "never": engine.foundingWait = nil
        case "0", "0ms", "0s": engine.foundingWait = TimeSpan.zero
        default: engine.foundingWait = try await reader.time("founding-wait")
        }
        let joinFile = CertificateFolder(certificateFolder, of: .node).joinFile
        if !isJoining, joinFile.exists {
            do throws(SecurityError) {
                let text = try joinFile.read().withoutTextMarks.text ?? ""
                join = text.filter { !$0.isWhitespace }
            } catch {
                throw SettingError(setting: "node-certs", problem: "\(error)")
            }
        }
        if !isJoining {
            return members = try ServeSettings.memberList(await reader.required("cluster"))
        }
        if let list = try await reader.text("cluster") {
            members = try ServeSettings.memberList(list)
        }
        let own = "\(advertised ?? listen)"
        if let listed = members.first(where: { $0.name == name })?.address, "\(listed)" != own {
            throw SettingError(
                setting: "cluster",
                problem: "it lists \(name) at \(listed), but this node advertises \(own): correct "
                    + "the list or --advertise")
        }
    }

    /// Reads the memory budget, and the sizes whose defaults must fit into it.
    private mutating func takeMemory(_ reader: SettingReader) async throws(SettingError) {
        memory = try await MemoryBudget(
            totalBytes: Self.size("memory-bytes", reader),
            cacheBytes: Self.size("cache-bytes", reader), limitBytes: ControlGroups().memoryBytes)
        let most = memory.writeBytes / 4
        (memtableBytes, retainedLogBytes) = (min(memtableBytes, most), min(retainedLogBytes, most))
        try await takeUp(\.memtableBytes, reader.size("memtable-bytes"))
        try await takeUp(\.retainedLogBytes, reader.size("retained-log-bytes"))
    }

    /// Reads `--balance-above`.
    private mutating func takeBalance(_ reader: SettingReader) async throws(SettingError) {
        let rate =
            try await reader.integer("balance-above") ?? NodeConfiguration.standardBalanceAboveRate
        guard rate >= 0 else {
            throw SettingError(
                setting: "balance-above",
                problem: "\(rate) is negative: give requests per second, or 0 for never")
        }
        engine.balanceAboveRate = rate
    }

    private mutating func takeMasterKeys(_ reader: SettingReader) async throws(SettingError) {
        let present = try await reader.text("master-key")
        let old = try await reader.text("old-master-key")
        do throws(MasterKeyError) {
            engine.keyProvider = try MasterKeys(present, old: old)
        } catch {
            throw SettingError(setting: "master-key", problem: "\(error)")
        }
    }

    /// Reads the settings of the log and of the HTTP address.
    private mutating func takeMonitoring(_ reader: SettingReader) async throws(SettingError) {
        http = try await HTTPSettings(reader)
        try await takeUp(\.logLevel, reader.text("log-level"))
        if let text = try await reader.text("log-format") {
            guard let format = NodeLog.Format(rawValue: text) else {
                throw SettingError(
                    setting: "log-format", problem: "\"\(text)\": write text or json")
            }
            logFormat = format
        }
        try await takeUp(\.engine.slowBound, reader.time("slow"))
    }

    private mutating func takeUp<Value>(
        _ field: WritableKeyPath<ServeSettings, Value>, _ value: Value?
    ) {
        if let value { self[keyPath: field] = value }
    }

    /// Parses `n1=HOST:PORT,n2=HOST:PORT+HOST:PORT,…`.
    package static func memberList(
        _ text: String
    ) throws(SettingError) -> [Member] {
        var members: [Member] = []
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let equals = item.firstIndex(of: "="), equals > item.startIndex else {
                throw SettingError(
                    setting: "cluster",
                    problem: "\"\(item)\" is not of the form NAME=HOST:PORT[+HOST:PORT]")
            }
            guard !members.contains(where: { $0.name == item[..<equals] }) else {
                throw SettingError(
                    setting: "cluster",
                    problem: "\(item[..<equals]) stands twice: name each node once")
            }
            let address = String(item[item.index(after: equals)...])
            let list = try NetworkAddress.list(parsing: address, setting: "cluster")
            members.append((String(item[..<equals]), list[0], Array(list.dropFirst())))
        }
        return members
    }

    private static func locality(_ text: String) throws(SettingError) -> String {
        do throws(LocalityError) {
            return try Locality(parsing: text).description
        } catch {
            throw SettingError(setting: "locality", problem: error.problem)
        }
    }

    /// Parses delays by node number: `2=7,3=15` means 7 ms to node 2 and 15 ms to node 3.
    private static func distances(_ text: String) throws(SettingError) -> [NodeID: UInt32] {
        var distances: [NodeID: UInt32] = [:]
        for item in text.split(separator: ",", omittingEmptySubsequences: false)
        where !text.isEmpty {
            let parts = item.split(separator: "=", omittingEmptySubsequences: false)
            guard parts.count == 2, let node = UInt32(parts[0]), node > 0,
                let span = UInt32(parts[1]), span <= LinkDisorder.millisecondsMax,
                distances.updateValue(span, forKey: NodeID(node)) == nil
            else {
                throw SettingError(
                    setting: "distances",
                    problem: "\"\(item)\" is not of the form NODE=MILLISECONDS, as in 2=7, each "
                        + "node once and not over \(LinkDisorder.millisecondsMax) ms")
            }
        }
        return distances
    }

    /// Parses a duration, such as `500ms`, `60s`, `5m` or `2h`, and returns milliseconds.
    package static func milliseconds(
        _ text: String, setting: String
    ) throws(SettingError) -> Int {
        guard let span = TimeSpan(text: text) else {
            throw SettingError(
                setting: setting,
                problem: "\"\(text)\" is no length of time: write 500ms, 60s, 5m or 2h")
        }
        return span.wholeMilliseconds
    }

    /// The addresses of this node for others: those of `--cluster`, `--advertise` or `--listen`.
    private var ownAddresses: [NetworkAddress] {
        let given = advertised.map { [$0] + otherAdvertised } ?? [listen] + otherListens
        guard let listed = members.first(where: { $0.name == name }) else { return given }
        // Behind NAT, the list names another address, and the local ones are of no use to others.
        let isUsable = listed.others.isEmpty && given.contains(listed.address)
        return [listed.address] + (isUsable ? given.filter { $0 != listed.address } : listed.others)
    }

    private func checkAddresses() throws(SettingError) {
        if ownAddresses.count > 1, let wildcard = ownAddresses.first(where: \.isWildcard) {
            throw SettingError(
                setting: "advertise",
                problem: "others cannot connect to \(wildcard): name each address of this node")
        }
        let listed = members.flatMap { [$0.address] + $0.others }
        for other in members.flatMap(\.others) where listed.count(where: { $0 == other }) > 1 {
            throw SettingError(
                setting: "cluster", problem: "two nodes have the address \(other): correct the list"
            )
        }
        var addresses = [listen, advertised ?? listen, http.address(beside: listen) ?? listen]
        addresses += otherListens + otherAdvertised + listed
        if isInsecure, let open = addresses.first(where: { !$0.isLoopback }) {
            throw SettingError(
                setting: "insecure",
                problem:
                    "\(open) can be reached from other machines, which needs TLS: use 127.0.0.1 "
                    + "or [::1], or create certificates with `tenon cert`")
        }
    }

    private func check() throws(SettingError) {
        try checkAddresses()
        guard !isWitness || isJoining else {
            throw SettingError(
                setting: "witness",
                problem:
                    "a cluster is founded by nodes with data: start the witness with --join-token, "
                    + "once they serve")
        }
        guard distances.isEmpty || takesFaults else {
            throw SettingError(
                setting: "distances",
                problem: "they are for tests: give --enable-fault-injection too")
        }
        guard timerFactor == 1 || takesFaults && (1...100).contains(timerFactor) else {
            throw SettingError(
                setting: "timer-factor",
                problem: "it is for tests: give 1 to 100, and --enable-fault-injection too")
        }
        try checkSizes()
    }

    /// The upper bound of all sizes, 1 PiB. Sums of larger numbers could overflow.
    private static let bytesMax = 1 << 50

    private func checkSizes() throws(SettingError) {
        let smallest = LogConfiguration.smallestServingSegmentBytes
        guard (smallest...1 << 30).contains(segmentBytes), segmentBytes % 4_096 == 0 else {
            throw SettingError(
                setting: "segment-bytes",
                problem: "\(segmentBytes) is not a multiple of 4096 from \(smallest) "
                    + "(what the largest write needs) to \(1 << 30): leave it out, or give one")
        }
        guard (5...1_024).contains(segments) else {
            throw SettingError(
                setting: "segments", problem: "\(segments) is not between 5 and 1024")
        }
        try ServeSettings.check("memtable-bytes", memtableBytes, least: 64 << 10)
        try ServeSettings.check("retained-log-bytes", retainedLogBytes, least: 0)
    }

    private static func check(_ setting: String, _ bytes: Int, least: Int) throws(SettingError) {
        guard (least...bytesMax).contains(bytes) else {
            throw SettingError(
                setting: setting, problem: "\(bytes) is not between \(least) and 2^50")
        }
    }

    /// Reads and checks a size; nil if the setting is not given.
    private static func size(_ setting: String, _ reader: SettingReader) async throws(SettingError)
        -> Int?
    {
        guard let bytes = try await reader.size(setting) else { return nil }
        try check(setting, bytes, least: 0)
        return bytes
    }

    /// The part of the settings that the engine needs.
    var nodeConfiguration: NodeConfiguration {
        var configuration = engine
        configuration.name = name
        configuration.members = ClusterMember.ranked(members.map { ($0.name, "\($0.address)") })
        configuration.isStartedWithJoin = isJoining
        if !isInsecure {
            configuration.auditSecret = Secret(.random(count: AccessRules.digestBytes))
        }
        configuration.address = "\(ownAddresses[0])"
        configuration.otherAddresses = ownAddresses.dropFirst().map(\.description)
        for (place, member) in configuration.members.enumerated() {
            let others = members.first { $0.name == member.name }?.others ?? []
            configuration.members[place].otherAddresses = others.map(\.description)
        }
        configuration.locality = locality
        configuration.tabletCount = tablets
        configuration.timers = NodeConfiguration.Timers(factor: timerFactor)
        configuration.laneWidths = threads.laneWidths
        configuration.workerThreshold = threads.workerThreshold
        configuration.store.memtableBytesMax = memtableBytes
        configuration.blockCacheBytes = memory.cacheBytes
        configuration.writeMemoryBytesMax = memory.writeBytes
        configuration.replicaMemoryBytes = memory.replicaBytes
        configuration.requestBytesMax = memory.requestBytes
        configuration.answerBytesMax = memory.answerBytes
        // At most a quarter of the log's space, not counting four segments. The node would drop
        // more entries anyway as soon as the log fills up.
        configuration.retainedLogBytes = min(
            retainedLogBytes, (segments - 4) * segmentBytes / 4)
        return configuration
    }

    var logConfiguration: LogConfiguration {
        var configuration = LogConfiguration(segmentBytes: segmentBytes)
        configuration.segmentsReserved = segments
        return configuration
    }
}
