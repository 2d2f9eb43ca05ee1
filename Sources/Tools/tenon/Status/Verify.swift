import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire
import TenonOperations

struct Verify: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract: "Check that all replicas have the same data, byte for byte.",
        discussion: """
            Each replica hashes its data at one version. The command also scans the tablet at \
            this version, and compares all hashes. The cluster keeps serving meanwhile.

            Without the right to scan, the command only compares the replicas with each other.

            The exit code is 1 if a replica differs, is damaged, or does not answer. The cluster \
            keeps the last result for `tenon report`.
            """,
        example: "tenon verify --json")

    @OptionGroup var connection: ConnectionOptions
    @Option(help: .time("The longest time for one tablet (default: 60s for each GiB)."))
    var patience: TimeOption?
    @OptionGroup var output: Output

    func run() async throws {
        try await connection.withClient(defaultTimeout: .seconds(10)) { client in
            var tablets: [TabletVerification] = []
            var verified: Set<Participant> = []
            var rest: [TabletDescriptor]
            var skipped: [Directory.Keyspace]
            // Tablets split and merge meanwhile, so the last round must find nothing new.
            repeat {
                let directory = try await client.describe(notBefore: .zero)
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
            let answer: JSONFields = ["verified": tablets.allSatisfy(\.holds), "tablets": tablets]
            try output.show(answer, text: tablets.text)
            await record(tablets, client)
            guard tablets.allSatisfy(\.holds) else { throw Exit.negative }
        }
    }

    /// Leaves the result in the directory and in the audit log. An error does not change the result.
    private func record(_ tablets: [TabletVerification], _ client: TenonClient) async {
        let record = VerificationRecord(
            tablets: UInt32(tablets.count), failed: UInt32(tablets.count { !$0.holds }))
        do {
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
        var results: [TabletID: TabletVerification] = [:]
        for group in VerificationPace.groups(of: tablets, bytes: bytes) {
            Console.progress("tablet \(group[0].id), \(earlier + results.count) verified")
            let gibibytes = group.compactMap { bytes[$0.id] }.reduce(0, max) >> 30
            let patience = patience?.duration ?? .seconds(60 * (gibibytes + 1))
            let verified = try await group.map(width: group.count) {
                try await TabletVerification.attempt(
                    $0, in: directory, client, pace, patience: patience)
            }
            for case let tablet? in verified { results[tablet.tablet] = tablet }
        }
        return results
    }

}
