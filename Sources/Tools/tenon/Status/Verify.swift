import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

struct Verify: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Check that all replicas have the same data, byte for byte.",
        discussion: """
            Each replica hashes its data at one version. The command also scans the tablet at \
            this version, and compares all hashes. The cluster keeps serving meanwhile. If reading \
            a tablet takes longer than the nodes' --retention, raise that setting.

            Without the right to scan, the command only compares the replicas with each other.

            The exit code is 1 if a replica differs, is damaged, or does not answer. The cluster \
            keeps the last result for `tenon report`.
            """,
        example: "tenon verify --json")

    @OptionGroup var connection: ConnectionOptions
    @Option(help: .time("The longest time for one tablet (default: 60s)."))
    var patience: TimeOption?
    @Flag(help: "Print JSON.")
    var json = false

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(10)) { client in
            var tablets: [TabletVerification] = []
            var verified: Set<Participant> = []
            var rest: [TabletDescriptor]
            var skipped: [Directory.Keyspace]
            // Tablets split and merge meanwhile, so the last round must find nothing new.
            repeat {
                let directory = try await client.describe()
                skipped = directory.keyspaces.filter { $0.state != .serving }
                rest = directory.tablets.filter {
                    $0.keyspace != .directory && directory.serves($0)
                        && !verified.contains(Participant(tablet: $0.id, generation: $0.generation))
                }
                let results = try await verify(rest, in: directory, client, after: tablets.count)
                for descriptor in rest {
                    guard let tablet = results[descriptor.id] else { continue }
                    tablets.removeAll { $0.tablet == descriptor.id && $0.holds }
                    tablets.append(tablet)
                    verified.insert(
                        Participant(tablet: descriptor.id, generation: descriptor.generation))
                }
            } while !rest.isEmpty
            Console.progressEnded()
            for keyspace in skipped {
                Console.note("note: skipped \(keyspace.name), which is \(keyspace.state.rawValue)")
            }
            print(json ? Verify.json(tablets).text : Verify.table(tablets))
            await record(tablets, client)
            guard tablets.allSatisfy(\.holds) else { throw Exit.negative }
        }
    }

    /// Leaves the result in the directory and in the audit log. An error does not change the result.
    private func record(_ tablets: [TabletVerification], _ client: TenonClient) async {
        let record = VerificationRecord(
            tablets: UInt32(tablets.count), failed: UInt32(tablets.count { !$0.holds }))
        do {
            // An older node could not read the order.
            guard try await client.describe().logic.inForce >= .combining else { return }
            try await client.direct(.recordVerification(record))
        } catch {
            Console.note("note: the cluster has not recorded the result: \(error)")
        }
    }

    /// Verifies several tablets at a time. The result lacks the tablets that have changed.
    private func verify(
        _ tablets: [TabletDescriptor], in directory: Directory, _ client: TenonClient,
        after earlier: Int
    ) async throws -> [TabletID: TabletVerification] {
        guard !tablets.isEmpty else { return [:] }
        let pace = VerificationPace(asking: client)
        let replicas = try await pace.status().nodes.flatMap { $0.status?.tablets ?? [] }
        let bytes = Dictionary(replicas.map { ($0.tablet, $0.bytesOnDisk) }, uniquingKeysWith: max)
        let patience = patience?.duration ?? .seconds(60)
        var results: [TabletID: TabletVerification] = [:]
        for group in VerificationPace.groups(of: tablets, bytes: bytes) {
            Console.progress("tablet \(group[0].id), \(earlier + results.count) verified")
            let verified = try await group.map(width: group.count) {
                try await Verify.verify($0, in: directory, client, pace, patience: patience)
            }
            for case let tablet? in verified { results[tablet.tablet] = tablet }
        }
        return results
    }

    /// Returns nil if the verification has failed because the tablet was split, merged or dropped.
    private static func verify(
        _ tablet: TabletDescriptor, in directory: Directory, _ client: TenonClient,
        _ pace: VerificationPace, patience: Duration
    ) async throws -> TabletVerification? {
        let result: TabletVerification
        do {
            result = try await TabletVerification(
                of: tablet, in: directory, asking: client, patience: patience, pace: pace)
        } catch {
            let later = try await client.describe()
            let newest = later.tablets.first { $0.id == tablet.id }
            guard newest?.generation != tablet.generation || !later.serves(tablet) else {
                throw error
            }
            return nil
        }
        guard !result.holds else { return result }
        // A difference proves nothing if the tablet has changed: the next round verifies it again.
        return result.isOutdated(in: try await client.describe(), since: tablet) ? nil : result
    }

    private static func json(_ tablets: [TabletVerification]) -> JSON {
        [
            "verified": .bool(tablets.allSatisfy(\.holds)),
            "tablets": .array(tablets.map(\.json)),
        ]
    }

    private static func table(_ tablets: [TabletVerification]) -> String {
        let rows = tablets.flatMap(\.rows)
        let verdict =
            tablets.allSatisfy(\.holds)
            ? "all replicas have the same data" : "NOT VERIFIED: see the rows that are not equal"
        return TextTable(
            header: ["tablet", "who", "version", "content digest", "items", "verdict"], rows: rows
        ).description + "\n" + verdict
    }
}

/// The content digests of a tablet's replicas at one version, compared with a client's scan.
struct TabletVerification: Sendable {
    /// The state of a replica after the digests were computed.
    struct Replica: Sendable {
        let node: String
        /// The content digest; nil if the replica has none at this version.
        let digest: UInt64?
        /// The reason why the digest is missing, or damage of the replica; otherwise empty.
        let problem: String
    }

    let tablet: TabletID
    let version: Version
    /// The digest of the scan; nil if the client may not scan the tablet.
    let scanned: UInt64?
    /// The number of keys in the scan.
    let items: Int
    /// Whether another tablet answered a part of the scan, because the tablet was split.
    let isSplit: Bool
    let replicas: [Replica]

    /// The digest that all replicas must have.
    private var expected: UInt64 { scanned ?? replicas.compactMap(\.digest).first ?? 0 }

    /// Whether every replica is whole and has the expected digest.
    var holds: Bool {
        replicas.allSatisfy { $0.digest == expected && $0.problem.isEmpty }
    }

    /// Whether the tablet was split, moved or dropped during the verification. The replicas and the
    /// scan can then have different keys.
    ///
    /// - Parameters:
    ///   - directory: the directory after the verification.
    ///   - descriptor: the tablet before the verification.
    func isOutdated(in directory: Directory, since descriptor: TabletDescriptor) -> Bool {
        guard let newest = directory.tablets.first(where: { $0.id == tablet }) else { return true }
        return isSplit || newest.isNewer(than: descriptor) || !directory.serves(newest)
    }
}

extension TabletVerification {
    /// The number of times that the command waits for a node that does not answer. A busy node may
    /// miss a request.
    private static let silencesMax = 4
    /// The time before such a node is asked again.
    private static let silencePause = Duration.milliseconds(500)

    /// Orders the content digests, waits for the replicas, and scans the tablet at the same
    /// version.
    ///
    /// The wait ends when each whole replica that answers has its digest, or after `patience`.
    ///
    /// - Throws: ``TenonError`` if no replica has a new digest after the wait.
    init(
        of descriptor: TabletDescriptor, in directory: Directory,
        asking client: TenonClient, patience: Duration, pace shared: VerificationPace? = nil
    ) async throws {
        let pace = shared ?? VerificationPace(asking: client)
        let watch = Stopwatch()
        let limit = patience.inSeconds
        var report = try await pace.status()
        let before = report.newestDigest(of: descriptor.id)
        var term = report.newestTerm(of: descriptor.id)
        try await client.computeContentDigest(of: descriptor.id)
        var silences = 0
        while watch.seconds < limit {
            let isSilent = report.hasSilentReplica(of: descriptor)
            let isAskedAgain = isSilent && silences < TabletVerification.silencesMax
            guard !report.isDigested(descriptor, after: before) || isAskedAgain else { break }
            if isSilent { silences += 1 }
            // Nodes do not announce a complete digest, so the command polls their status.
            try await Task.sleep(
                for: isSilent ? TabletVerification.silencePause : .milliseconds(50))
            report = try await pace.status()
            if report.mayHaveLostOrder(of: descriptor.id, from: term, after: before) {
                term = report.newestTerm(of: descriptor.id)
                try await client.computeContentDigest(of: descriptor.id)
            }
        }
        let version = report.newestDigest(of: descriptor.id)
        guard version > before else {
            throw TenonError(
                .unavailable, .notApplied,
                "no replica of tablet \(descriptor.id) made its digest in \(patience)")
        }
        tablet = descriptor.id
        self.version = version
        let members = Set((descriptor.voters + descriptor.learners).withData.map(\.node))
        replicas = report.nodes.filter { members.contains($0.node.id) }
            .map { $0.replica(of: descriptor.id, at: version) }
        let keyspace = directory.keyspace(descriptor.keyspace)?.name ?? "default"
        let (keys, range) = (
            client.keyspace(keyspace), ScanRange(from: descriptor.lower, to: descriptor.upper)
        )
        // The scan may wait for the window beyond the retention. It reports a lost version itself.
        try? await keys.holdHistory(of: range, at: version)
        (scanned, items, isSplit) = try await TabletVerification.scan(
            descriptor, at: version, keys, pace.window)
        try? await keys.releaseHistory(of: range, at: version)
    }

    /// Scans the tablet as a client, and computes the digest by the same method as the replicas
    /// (Rule S5).
    private static func scan(
        _ tablet: TabletDescriptor, at version: Version, _ keyspace: Keyspace,
        _ window: ReadWindow
    ) async throws -> (digest: UInt64?, items: Int, isSplit: Bool) {
        var digest = Digest()
        var items = 0
        var isSplit = false
        let range = ScanRange(from: tablet.lower, to: tablet.upper)
        var pages = keyspace.scan(range, at: version).pages.makeAsyncIterator()
        func bytes(of page: ScanPage?) -> Int {
            page?.items.reduce(0) { $0 + $1.key.count + $1.value.bytes.count } ?? 0
        }
        do {
            var isAtEnd = false
            while !isAtEnd,
                let page = try await window.read(
                    from: tablet, bytes: bytes, { try await pages.next() })
            {
                isAtEnd = page.next == nil
                for item in page.items {
                    digest.combine(item.key)
                    digest.combine(item.value.bytes)
                    digest.combine(item.value.version.rawValue)
                }
                items += page.items.count
                isSplit = isSplit || page.at.tablet != tablet.id
            }
        } catch let error as TenonError where error.kind == .denied {
            return (nil, 0, isSplit)
        }
        return (digest.value, items, isSplit)
    }

    var json: JSON {
        [
            "tablet": .integer(tablet.rawValue), "version": .string("\(version)"),
            "scanned": scanned.map { .string(hexadecimal($0, digits: 16)) } ?? .null,
            "items": .integer(UInt64(items)),
            "equal": .bool(holds),
            "replicas": .array(
                replicas.map {
                    [
                        "node": .string($0.node),
                        "digest": $0.digest.map { .string(hexadecimal($0, digits: 16)) } ?? .null,
                        "problem": .string($0.problem),
                    ]
                }),
        ]
    }

    /// The rows of the text table: first the scan, then each replica.
    var rows: [[String]] {
        let scan = [
            "\(tablet)", "scan", "\(version)", scanned.map { hexadecimal($0, digits: 16) } ?? "-",
            "\(items)", scanned == nil ? "no right to scan" : "",
        ]
        return [scan]
            + replicas.map { replica in
                let verdict = replica.digest == expected ? "equal" : "DIFFERS"
                return [
                    "\(tablet)", replica.node, "\(version)",
                    replica.digest.map { hexadecimal($0, digits: 16) } ?? "-", "",
                    replica.problem.isEmpty ? verdict : replica.problem,
                ]
            }
    }
}

extension Directory {
    /// Whether clients can read the tablet: its keyspace is neither dropped nor being restored.
    fileprivate func serves(_ tablet: TabletDescriptor) -> Bool {
        (keyspace(tablet.keyspace)?.state ?? .serving) == .serving
    }
}

extension StatusReport {
    /// Returns the newest version at which a replica has a digest; zero if there is none.
    fileprivate func newestDigest(of tablet: TabletID) -> Version {
        nodes.compactMap { $0.tablet(tablet)?.contentDigestVersion }.max() ?? .zero
    }

    fileprivate func newestTerm(of tablet: TabletID) -> UInt64 {
        nodes.compactMap { $0.tablet(tablet)?.term }.max() ?? 0
    }

    /// Whether an order for content digests may be lost, so that the caller must repeat the order.
    ///
    /// An order is a log entry, so an election after `term` may have removed the entry. If a digest
    /// newer than `version` exists, the order has arrived. A repeated order restarts the scans of
    /// all replicas, so the caller must not repeat an order without need.
    func mayHaveLostOrder(
        of tablet: TabletID, from term: UInt64, after version: Version
    ) -> Bool {
        newestDigest(of: tablet) <= version && newestTerm(of: tablet) > term
    }

    /// Whether a voter with data is on a node that does not answer.
    fileprivate func hasSilentReplica(of tablet: TabletDescriptor) -> Bool {
        let members = Set(tablet.voters.withData.map(\.node))
        return nodes.contains { members.contains($0.node.id) && $0.status == nil }
    }

    /// Whether all whole replicas have digests at the same version, newer than `version`. Witnesses
    /// do not count, because they have no data (Rule S5).
    fileprivate func isDigested(_ tablet: TabletDescriptor, after version: Version) -> Bool {
        let newest = newestDigest(of: tablet.id)
        let able = nodes.filter { !tablet.witnesses.contains($0.node.id) }
            .compactMap { $0.tablet(tablet.id) }.filter { $0.health == "whole" }
        return newest > version && able.allSatisfy { $0.contentDigestVersion == newest }
    }
}

extension StatusReport.Node {
    fileprivate func tablet(_ id: TabletID) -> NodeStatus.Tablet? {
        status?.tablets.first { $0.tablet == id }
    }

    /// Returns the state of the node's replica, with its digest at `version`.
    fileprivate func replica(of id: TabletID, at version: Version) -> TabletVerification.Replica {
        guard let tablet = tablet(id) else {
            return .init(node: node.name, digest: nil, problem: "unreachable: \(problem)")
        }
        let isWhole = tablet.health == "whole"
        guard tablet.contentDigestVersion == version else {
            return .init(
                node: node.name, digest: nil,
                problem: isWhole ? "has not come so far: try a longer --patience" : tablet.health)
        }
        return .init(
            node: node.name, digest: tablet.contentDigest, problem: isWhole ? "" : tablet.health)
    }
}
