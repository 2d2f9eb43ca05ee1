import Foundation
import TenonAuthority
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonText
import TenonWire
import Testing

@testable import TenonDeploy
@testable import tenon

/// The files and the plans for a standby. `Tests/Deploy/test_pair.py` runs such a pair.
@Suite("A topology file with a standby")
final class DeployedPairTests {
    private let folder = DeploymentFolder(NSTemporaryDirectory() + "tenon-deploy-\(UUID())")

    deinit { try? FileManager.default.removeItem(atPath: folder.path) }

    private static let single = """
        {"hosts": [{"name": "h1", "address": "10.0.0.1", "city": "a", "dc": "a1"}],
         "keyspaces": [{"name": "k", "replicas": 1, "retention": "2h"}],
         "backup": {"to": "s3://bank/a"}}
        """
    private static let pair =
        single.dropLast() + """
            , "standby": {"hosts": [{"name": "s1", "address": "10.1.0.1", "city": "b", "dc": "b1"}],
              "keyspaces": [{"name": "k", "reads": "lease"}],
              "backup": {"to": "s3://bank/b", "region": "north"}, "delay": "1h"}}
            """

    private static func pair(_ old: String, _ new: String) -> String {
        String(pair).replacing(old, with: new)
    }

    private func read(_ text: String = String(pair)) throws -> Deployment {
        try Deployment.read(Array(text.utf8), from: "file").deployment
    }

    @discardableResult
    private func render(_ text: String = String(pair)) throws -> [String] {
        try Rendering(read(text), source: Array(text.utf8), in: folder).changes
    }

    private func refusal(of text: String) -> String {
        #expect(throws: (any Error).self) { try self.render(text) }.map { "\($0)" } ?? ""
    }

    private func unit(_ name: String, in host: String) throws -> String {
        try #require(folder.file("\(host)/systemd/\(name).service.d/topology.conf").read().text)
    }

    private static let mistakes: [(String, String)] = [
        (pair(#""s3://bank/a""#, #""/srv/a", "host": "h1""#), "the follower on s1 must read"),
        (pair(#""region": "north""#, #""endpoint": "http://localhost:9""#), "follower on h1"),
        (pair(#"bank/b", "region": "north""#, #"bank/a/b""#), "overlap"),
        (pair(#"{"to": "s3://bank/a"}"#, "false"), #"a "backup" each"#),
        (pair("1h", "2d"), #"a longer "keep""#),
        (pair("s1", "H1"), "both clusters have a host or a node h1"),
        (pair("10.1.0.1", "10.0.0.1"), "give the standby its own hosts"),
        (pair(#""delay": "1h""#, #""encryption": false"#), "only one of the clusters"),
        (pair(#""reads": "lease""#, #""weight": 2"#), #"gets "weight" from the primary"#),
        (pair(#""k", "reads""#, #""x", "reads""#), #"x is not in the file's "keyspaces""#),
        (pair(#""replicas": 1"#, #""only-in": "a""#), #"in "standby": keyspace k"#),
        (pair(#""region": "north""#, #""rpo": "4s""#), #"in "standby": "rpo" of "backup""#),
        (pair(#""region": "north""#, #""rpo": "5s", "every": "1s""#), #"remove "every""#),
        (#"{"kubernetes": {}, "standby": {}}"#, "the manifests have no follower"),
    ]

    @Test func `the alerts of each cluster link to its own runbooks`() throws {
        try render()
        for (part, address) in [(folder, "10.0.0.1"), (folder[.standby], "10.1.0.1")] {
            let text = try #require(part.file("prometheus/prometheus.yml").read().text)
            #expect(text.contains("https://\(address):") && text.contains("labeldrop"))
        }
    }

    @Test(arguments: mistakes)
    func `a pair that cannot work is refused with a remedy`(text: String, words: String) {
        #expect(refusal(of: text).contains(words))
        #expect(!FileManager.default.fileExists(atPath: folder.path))
    }

    @Test func `each follower serves its own cluster, and reads the backup of the other`() throws {
        try render()
        #expect(try render() == [])
        let first = try unit("tenon-standby", in: "hosts/h1")
        #expect(first.contains("ENDPOINTS=10.0.0.1:7501\n") && first.contains("AWS_REGION=north"))
        #expect(first.contains("=s3://bank/b --keys=/etc/tenon-standby/standby.key --delay=1h"))
        let second = try unit("tenon-standby", in: "standby/hosts/s1")
        #expect(second.contains("ENDPOINTS=10.1.0.1:7501\n") && !second.contains("AWS_REGION"))
        #expect(second.contains("--from=s3://bank/a "))
        #expect(try unit("tenon-backup", in: "hosts/h1").contains("--rpo=5s --keep=24h"))
    }

    @Test func `a new standby neither shortens a backup unasked nor touches a node`() throws {
        try render(Self.single)
        #expect(try unit("tenon-backup", in: "hosts/h1").contains("--every=60s --keep=30d"))
        try folder.bind(toCluster: "one")
        #expect(refusal(of: String(Self.pair)).contains(#"give "keep""#))
        let changes = try render(Self.pair(#"bank/a""#, #"bank/a", "keep": "7d""#))
        #expect(!changes.contains { $0.hasPrefix("hosts/h1/nodes") || $0 == "ca" })
        try folder[.standby].bind(toCluster: "two")
        #expect(refusal(of: Self.single).contains("tenon standby remove"))
    }

    @Test func `a local cluster refuses the section`() throws {
        try render()
        let error = #expect(throws: ClusterError.self) {
            try TopologyFile.read(from: self.folder.topology.path)
        }
        #expect(error.map { "\($0)".contains("give --standby") } == true)
    }

    /// Returns the commands for keyspaces, and whether a command changes rights.
    private func plan(_ side: Deployment.Side, as role: Pairing.Role?) throws -> ([String], Bool) {
        let deployment = try #require(read().clusters.first { $0.side == side })
        var directory = Directory(nodes: deployment.members, keyspaces: [], tablets: [])
        directory.pairing = role.map {
            Pairing($0, term: 1, partner: ClusterID(high: 1, low: 1), at: "", follower: "standby")
        }
        let cluster = Convergence.Cluster(directory, .founding, silent: [], at: .now)
        let commands = try Convergence(deployment, in: folder, cluster, .init()).commands
        return (
            commands.filter { $0[0] == "keyspace" }.map { $0.dropFirst(3).joined(separator: " ") },
            commands.contains { $0[0] == "access" }
        )
    }

    @Test func `only the primary gets rights, and a future standby stays empty`() throws {
        let (first, second) = ("--replicas=1 --retention=2h", "--reads=lease --retention=2h")
        try render()
        #expect(try plan(.first, as: nil) == ([first], true))
        #expect(try plan(.standby, as: nil) == ([], true))
        #expect(try plan(.standby, as: .standby) == ([second], false))
        #expect(try plan(.standby, as: .primary) == ([second], true))
        #expect(try plan(.first, as: .deposed) == ([], false))
        try folder.markPaired()
        #expect(try plan(.first, as: nil) == ([], true))
    }
}
