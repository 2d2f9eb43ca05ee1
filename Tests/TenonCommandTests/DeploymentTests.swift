import Foundation
import TenonAuthority
import TenonCore
import TenonOperations
import TenonSecurity
import TenonText
import TenonWire
import Testing

@testable import TenonDeploy
@testable import tenon

/// The files of `tenon deploy render`. `DeployTests` runs a cluster with them.
@Suite("A topology file for hosts")
final class DeploymentTests {
    private let folder = DeploymentFolder(NSTemporaryDirectory() + "tenon-deploy-\(UUID())")

    deinit { try? FileManager.default.removeItem(atPath: folder.path) }

    private static func host(_ number: Int, _ more: String = "") -> String {
        #"{"name": "h\#(number)", "address": "10.0.0.\#(number)", "city": "a", "dc": "d\#(number)"\#(more)}"#
    }

    private static func file(
        _ hosts: [String] = [host(1), host(2), host(3)], _ rest: String = #""backup": false"#
    ) -> String {
        #"{"hosts": [\#(hosts.joined(separator: ","))], \#(rest)}"#
    }

    private func read(_ text: String) throws -> Deployment {
        try Deployment.read(Array(text.utf8), from: "file").deployment
    }

    @discardableResult
    private func render(_ text: String = file(), isDryRun: Bool = false, at time: WallTime = .now)
        throws -> [String]
    {
        try Rendering(
            read(text), source: Array(text.utf8), in: folder, isDryRun: isDryRun, at: time
        ).changes
    }

    /// Renders three hosts, as if their cluster had answered.
    private func found() throws {
        try render()
        try folder.bind(toCluster: "one")
    }

    private func contents() throws -> [String: Data] {
        var files: [String: Data] = [:]
        for name in try FileManager.default.subpathsOfDirectory(atPath: folder.path) {
            files[name] = FileManager.default.contents(atPath: folder.path + "/" + name)
        }
        return files
    }

    private func refusal(of text: String) -> String {
        do {
            try render(text)
            return "accepted"
        } catch {
            return "\(error)"
        }
    }

    // MARK: Mistakes

    private static let mistakes: [(String, String)] = [
        (file([host(1), host(2, #", "adress": 1"#)]), #""adress" is unknown in "hosts", place 2"#),
        (file([host(1), host(1)]), #""name" of host h1 stands twice"#),
        (file([host(1).replacing("10.0.0.1", with: "a:7501")]), #""address" of host h1 must be"#),
        (file([host(1).replacing("0.0.1", with: "0.0.300")]), #""address" of host h1 must be"#),
        (file([host(1).replacing("10.0.0.1", with: "0.0.0.0")]), #""address" of host h1 must be"#),
        (file([host(1).replacing("d1", with: "d1.")]), #""dc" of host h1 must be"#),
        (file([host(1).replacing("d1", with: "{{ x }}")]), #""dc" of host h1 must be"#),
        (file([host(1), host(2).replacing(#""a""#, with: #""A""#)]), "is spelt a for h1"),
        (file([host(1), host(2).replacing("0.2", with: "0.1")]), "is also that of h1"),
        (file([host(1, #", "data": "/srv/a\nUser=root""#)]), #""data" of host h1 must be"#),
        (file([host(1, #", "data": "/srv/../etc""#)]), #""data" of host h1 must be"#),
        (file([host(1, #", "data": "/home/a""#)]), "which a service cannot use"),
        (file([host(1, #", "data": ["/srv/a", "/srv/a/b"]"#)]), "within another directory"),
        (file([host(1, #", "nodes": 2, "data": "/srv/a""#)]), "for each of its 2 nodes"),
        (file([host(1, #", "nodes": 2"#), host(2).replacing("h2", with: "h1-2")]), "a node h1-2"),
        (file([host(1, #", "witness": true"#)]), "not only witnesses"),
        (file([host(1, #", "settings": {"insecure": true}"#)]), #""insecure" of host h1"#),
        (file([host(1, #", "settings": {"retention": "soon"}"#)]), "host h1: "),
        (file([host(1)], #""port": 7501"#), #""backup" is missing"#),
        (file([host(1)], #""backup": {"to": "/srv/b"}"#), #""hosts" of "backup" is missing"#),
        (file([host(1)], #""backup": {"to": "/srv/b", "host": "h9"}"#), "names h9"),
        (file([host(1)], #""backup": {"to": "/var/lib/tenon", "host": "h1"}"#), "data of h1"),
        (file([host(1)], #""backup": {"to": "s3://b/c", "every": "1h"}"#), "up to 10m"),
        (file([host(1)], #""backup": false, "encryption": {"masterKey": "x"}"#), "file:/PATH"),
        (persons("a", "a"), #""security" of "persons" needs another name than a"#),
        (persons("admin", "a"), #""operator" of "persons" needs another name than admin"#),
        (keyspace(#""survive": "planet""#), "keyspace k: "),
        (keyspace(#""survive": "city""#), "keyspace k: "),
        (keyspace(#""home": "=elsewhere""#), "elsewhere"),
    ]

    private static func addresses(_ one: String, _ other: String) -> String {
        file([host(1).replacing("10.0.0.1", with: one), host(2).replacing("10.0.0.2", with: other)])
    }

    private static func places(_ one: String, _ other: String, _ rest: String = "") -> String {
        let hosts = zip(1..., [one, other]).map { number, place in
            let parts = place.components(separatedBy: "/")
            return host(number).replacing("d\(number)", with: parts[1])
                .replacing(#""a""#, with: #""\#(parts[0])""#)
        }
        return file(hosts, #""backup": false"# + rest)
    }

    private static func port(_ port: Int, _ more: String = "") -> String {
        file([host(1, more)], #""backup": false, "port": \#(port), "gateway": {"hosts": "h1"}"#)
    }

    private static let conflicts: [(String, String)] = [
        (addresses("db.example", "DB.example."), #""address" of host h2 is also that of h1"#),
        (addresses("fd00::1", "FD00:0:0:0:0:0:0:1"), "is also that of h1"),
        (addresses("10.0.0.1", "::ffff:a00:1"), "is also that of h1"),
        (addresses("127.0.0.1", "10.0.0.2"), #""address" of host h1 is loopback"#),
        (addresses("010.0.0.1", "10.0.0.2"), "leading zeros"),
        (places("shanghai/sh1", "shangai/sh2"), #""city" of host h2 is shangai, but h1"#),
        (places("beijing/bj1", "beijign/bj2"), #""city" of host h2 is beijign, but h1"#),
        (places("shanghai/sh1", "pudong/sh1"), #""dc" of host h2 puts sh1 in pudong"#),
        (places("a/sh1", "a/SH-1"), #""dc" of host h2 is SH-1, but h1 has sh1"#),
        (places("a/hall-ne", "a/hall-se"), #"list both in "distinctDatacenters""#),
        (places("a/hall-ne", "a/hall-se", #", "distinctDatacenters": "hall-ne""#), "one spelling"),
        (places("a/sh1", "a/SH1", #", "distinctDatacenters": ["sh1", "SH1"]"#), "one spelling"),
        (port(2379), "on host h1, h1 and the gateway would both need port 2379"),
        (port(2380, #", "nodes": 2"#), "h1-2 and the gateway's metrics"),
        (port(8999), "the HTTPS of h1 and Prometheus"),
        (file([host(1, #", "settings": {"tablets": 8}"#), host(2)]), #""tablets" of host h2"#),
        (file([host(1)], #""backup": {"to": "s3://b/c", "endpoint": "http://s3:9"}"#), "no TLS"),
        (file([host(1)], #""backup": {"to": "s3://b/c", "keep": "30"}"#), "a time such as 30d"),
        (keyspace(#""retention": 30"#), "with its unit"),
    ]

    @Test(arguments: [
        places("us-east-1/us-east-1a", "us-east-2/us-east-2a"), places("city-a/x", "city-b/y"),
        places("a/room-a", "a/room-b"), places("a/zone-a1", "a/zone-b1"),
        places("a/hall-ne", "a/hall-se", #", "distinctDatacenters": ["hall-ne", "hall-se"]"#),
        places(
            "suzhou/dc1", "fuzhou/dc1",
            #", "roundTrips": [{"between": ["fuzhou", "suzhou"], "milliseconds": 12}]"#),
    ])
    func `places of a series, and confirmed cities, may be alike`(text: String) throws {
        #expect(try read(text).hosts.count == 2)
    }

    @Test func `the check of a topology names similar cities`() throws {
        let trip = #", "roundTrips": [{"between": ["fuzhou", "suzhou"], "milliseconds": 12}]"#
        let check = try read(Self.places("suzhou/s", "fuzhou/f", trip)).survival()
        #expect(check.text.contains("fuzhou and suzhou count as two cities"))
    }

    @Test(arguments: [("majority", "can lose the newest writes with city a"), ("city", "0 after")])
    func `the layout and the RPO are stated`(rule: String, point: String) throws {
        let hosts = (1...5).map {
            Self.host($0).replacing(#""a""#, with: $0 > 3 ? #""b""# : #""a""#)
        }
        let keyspace = #"{"name": "k", "replicas": 5, "ack": "\#(rule)"}"#
        let deployment = try read(
            Self.file(hosts, #""backup": false, "keyspaces": [\#(keyspace)]"#))
        #expect(deployment.layout.description.contains(/b +d4 +h4/))
        #expect(try deployment.survival().recoveryPoints[0].hasPrefix("RPO of k: " + point))
    }

    private static func persons(_ one: String, _ other: String) -> String {
        file(
            [host(1)],
            #""persons": {"operator": "\#(one)", "security": "\#(other)", "auditor": "c"}"#)
    }

    private static func keyspace(_ options: String) -> String {
        file(
            [host(1), host(2), host(3)],
            #""backup": false, "keyspaces": [{"name": "k", \#(options)}]"#)
    }

    @Test(arguments: mistakes + conflicts)
    func `a mistake names its place, and nothing is written`(text: String, words: String) {
        #expect(refusal(of: text).contains(words))
        #expect(!FileManager.default.fileExists(atPath: folder.path))
    }

    @Test func `the file's keyspaces are judged on its hosts`() throws {
        let text = Self.keyspace(#""survive": "dc", "replicas": 3"#)
        let survival = try read(text).survival()
        #expect(survival.risks.isEmpty)
        #expect(survival.text.contains(/k +dc +1 +3 +by itself +by itself +not: a/))
    }

    // MARK: The folder

    @Test func `a second run and a dry run change nothing, and only the owner can read`()
        throws
    {
        #expect(try !render(isDryRun: true).isEmpty)
        #expect(!FileManager.default.fileExists(atPath: folder.path))
        try render()
        let before = try contents()
        #expect(try render() == [])
        #expect(try contents() == before)
        for name in try FileManager.default.subpathsOfDirectory(atPath: folder.path) + ["."] {
            let attributes = try FileManager.default.attributesOfItem(
                atPath: folder.path + "/" + name)
            #expect(try #require(attributes[.posixPermissions] as? Int) & 0o077 == 0, "\(name)")
        }
        let keys = before.filter { $0.key.hasSuffix("master.key") }.values
        #expect(Set(keys).count == 3)
    }

    @Test func `a new host changes no file of a node, and is no founder`() throws {
        try found()
        let more = [Self.host(0, #", "nodes": 2"#)] + (1...3).map { Self.host($0) }
        let changes = try render(Self.file(more))
        let others = changes.filter { $0.hasPrefix("hosts/") && !$0.hasPrefix("hosts/h0/") }
        #expect(others == ["hosts/h1/prometheus.yml"])
        let settings = try #require(folder.file("hosts/h0/nodes/h0-2/node.json").read().text)
        #expect(settings.contains("10.0.0.0:7502") && !settings.contains(#""cluster""#))
        #expect(!changes.contains { $0.hasSuffix("/certs") })
    }

    @Test func `a new host can be corrected until its invitation`() throws {
        try found()
        let old = (1...3).map { Self.host($0) }
        try render(Self.file(old + [Self.host(4, #", "nodes": 0"#)]))
        #expect(try DeploymentHistory(in: folder).host(ofNode: "h4") == "h4")
        try render(Self.file(old + [Self.host(4, #", "data": "/srv/typo""#)]))
        let right = Self.file(old + [Self.host(4, #", "data": "/srv/right""#)])
        try render(right)
        let files = try folder.certificates(of: read(right).nodes[3])
        try folder.authority.issueFolder(for: .node(NodeID(4)), in: files.path)
        #expect(refusal(of: Self.file(old + [Self.host(4)])).contains("from /srv/right"))
    }

    @Test func `until the cluster answers, the founders follow the file`() throws {
        try render()
        let text = Self.file((0...2).map { Self.host($0) })
        try render(text)
        let holders = try read(text).nodes.map {
            try folder.certificates(of: $0).load().holder
        }
        #expect(holders == (1...3).map { Holder.node(NodeID($0)) })
    }

    @Test(arguments: [
        (file().replacing("10.0.0.2", with: "10.0.0.9"), "the address of node h2 would change"),
        (file([host(7)]), "has no node of the cluster"),
        (file([host(1, #", "data": "/srv/a""#)]), "the data directory of node h1 would change"),
        (file([host(1), host(2, #", "witness": true"#)]), #""witness" of node h2 would change"#),
        (file([host(1)], #""backup": false, "encryption": false"#), "cannot be turned off"),
        (file([host(1)], #""backup": false, "encryption": {"masterKey": "file:/k"}"#), "rewrap"),
    ])
    func `a change that would strand a member is refused`(text: String, words: String) throws {
        try found()
        let before = try contents()
        #expect(refusal(of: text).contains(words))
        #expect(try contents() == before)
    }

    @Test(arguments: ["ca/ca.key", "hosts/h2/nodes/h2/master.key"])
    func `a lost secret is never replaced`(name: String) throws {
        try found()
        try folder.file(name).remove()
        #expect(refusal(of: Self.file()).contains(name + " is missing"))
        #expect(!folder.file(name).exists)
    }

    @Test func `clients are renewed in their last 90 days`() throws {
        try found()
        #expect(try render(at: WallTime.now.later(by: .days(270))) == [])
        let changes = try render(at: WallTime.now.later(by: .days(280)))
        #expect(changes.filter { $0.hasPrefix("ca") } == ["ca/admin", "ca/prometheus"])
    }

    @Test func `the folder refuses another cluster`() throws {
        try found()
        try folder.bind(toCluster: "one")
        #expect(throws: SecurityError.self) { try self.folder.bind(toCluster: "two") }
    }

    // MARK: The running cluster

    private func plan(
        _ text: String, silent: Set<NodeID> = [], keyspace: Directory.Keyspace? = nil,
        _ decide: (inout Convergence.Consent) -> Void = { _ in }
    ) throws -> Convergence {
        var directory = Directory(
            nodes: try read(Self.file()).members, keyspaces: keyspace.map { [$0] } ?? [],
            tablets: [])
        directory.logic = ClusterLogic(.newest)
        var consent = Convergence.Consent()
        decide(&consent)
        return try Convergence(
            read(text), in: folder,
            Convergence.Cluster(directory, .founding, silent: silent, at: .now), consent)
    }

    @Test func `only a silent member that the operator names is replaced`() throws {
        try found()
        #expect(try plan(Self.file(), silent: [NodeID(2)]).joining == [])
        #expect(try plan(Self.file()) { $0.replacements = ["h2"] }.joining == [])
        let both = try plan(Self.file(), silent: [NodeID(2), NodeID(3)]) {
            $0.replacements = ["h2"]
        }
        #expect(both.commands.map { [$0[2], $0[5]] } == [["h2", "--replace"]])
    }

    @Test func `a member leaves before a new node takes its address`() throws {
        try found()
        let text = Self.file().replacing("h1", with: "h9")
        try render(text)
        #expect(throws: SecurityError.self) { try self.plan(text) }
        let plan = try plan(text) { $0.removals = ["h1"] }
        #expect(
            plan.commands.map { $0[1...2].joined(separator: " ") } == ["remove h1", "invite h9"])
        // The two other nodes could not take the replicas of a lost member.
        let lost = try self.plan(text, silent: [NodeID(1)]) { $0.removals = ["h1"] }
        #expect(lost.commands.first == ["node", "invite", "h1", "--consent"])
    }

    @Test func `a lifted rule stays lifted`() throws {
        try found()
        var keyspace = Directory.Keyspace(id: .default, name: "k")
        let text = Self.keyspace(#""ack": "dc""#)
        let alter = ["keyspace", "alter", "k", "--ack=dc"]
        #expect(
            try plan(text, keyspace: keyspace).commands.contains(alter))
        keyspace.lift = .first
        #expect(
            try !plan(text, keyspace: keyspace).commands.contains(alter))
        #expect(try plan(text, keyspace: keyspace).lifted == ["k"])
    }

    @Test func `before a restore, the cluster is only encrypted`() throws {
        try found()
        let plan = try plan(Self.keyspace(#""ack": "dc""#)) { $0.isForRestore = true }
        #expect(plan.commands == [["key", "enable"]])
    }
}
