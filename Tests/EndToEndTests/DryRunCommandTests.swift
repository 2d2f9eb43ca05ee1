import Foundation
import TenonTestTraits
import Testing

/// `--dry-run` and `--json` of the commands that change a cluster.
@Suite(.clusterSlot, .hangLimit, .needs(.releaseProgram))
struct DryRunCommandTests {
    /// Each command with its exit code, in an order in which most fail if their dry run has acted.
    private static let commands: [(line: String, exitCode: Int32)] = [
        ("keyspace create bank", 0), ("keyspace create bank", 2),
        ("keyspace create far --survive city", 2), ("keyspace alter bank --retention 2h", 0),
        ("keyspace alter none --retention 2h", 2), ("tablet split bank --at m", 0),
        ("tablet split bank --at m", 2), ("tablet merge bank --at m", 0),
        ("tablet move 2 --from n1 --to n2", 2), ("tablet transfer 2 --to n3", 0),
        ("tablet abandon 2 --yes", 2), ("keyspace compact bank", 0), ("node drain n2", 0),
        ("node drain n3", 2), ("node undrain n2", 0), ("node remove n2", 2), ("node invite n4", 0),
        ("node invite n3 --consent", 2), ("repair pause --for 1h", 0), ("repair resume", 0),
        ("clock accept", 0), ("backup end none", 2), ("access role create r --allow=bank\tread", 0),
        ("access role create r --allow=bank\twrite", 2), ("access grant x r", 0),
        ("access grant x none", 2), ("access token create x", 0), ("access token revoke x", 0),
        ("access revoke x", 0), ("access revoke admin", 2), ("access role drop r", 0),
        ("audit mode bank writes", 0), ("keyspace hold bank case", 0),
        ("keyspace release bank case", 0), ("keyspace lifetime bank 1d", 0),
        ("approval on a b", 2), ("cert revoke client/x", 0), ("cert renew n1", 0),
        ("cert ca finish", 2), ("keyspace drop bank --yes", 0), ("upgrade finish", 0),
    ]

    @Test func `a dry run ends like the real run, and both print one line of JSON`() async throws {
        try await TestCluster.with { cluster in
            for (line, exitCode) in Self.commands {
                var words = line.components(separatedBy: " ").map { $0.replacing("\t", with: " ") }
                if line.hasPrefix("cert") || line.hasPrefix("node invite") {
                    words += ["--ca", cluster.folder + "/certs"]
                }
                let dry = try await cluster.tenon(arguments: words + ["--dry-run", "--json"])
                let real = try await cluster.tenon(arguments: words + ["--json"])
                #expect(
                    [dry.exitCode, real.exitCode] == [exitCode, exitCode], "\(line): \(dry.errors)")
                guard exitCode == 0 else {
                    #expect(dry.errors == real.errors, "\(line)")
                    continue
                }
                #expect(dry.output.contains(#""dryRun":true"#), "\(line)")
                for output in [dry.output, real.output] {
                    #expect(
                        (try? JSONSerialization.jsonObject(with: Data(output.utf8))) != nil,
                        "\(line): \(output)")
                }
            }
        }
    }
}
