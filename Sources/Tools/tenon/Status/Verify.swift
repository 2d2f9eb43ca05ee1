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
                try await TabletVerification.attempt(
                    $0, in: directory, client, pace, patience: patience)
            }
            for case let tablet? in verified { results[tablet.tablet] = tablet }
        }
        return results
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
        ).description + "\n" + (faults(of: tablets) + [verdict]).joined(separator: "\n")
    }

    /// Returns a line for each node and kind of fault. The table can have thousands of rows.
    static func faults(of tablets: [TabletVerification]) -> [String] {
        var found: [String: [TabletID]] = [:]
        for tablet in tablets {
            for replica in tablet.replicas {
                guard let kind = tablet.fault(of: replica)?.prefix(while: { $0 != ":" }) else {
                    continue
                }
                found["\(replica.node): \(kind)", default: []].append(tablet.tablet)
            }
        }
        return found.sorted { $0.key < $1.key }.map { fault, tablets in
            let more = tablets.count > 1 ? " and \(tablets.count - 1) more" : ""
            return Console.field("\(fault) (tablet \(tablets[0])\(more))")
        }
    }
}
