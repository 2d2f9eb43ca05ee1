import Foundation
import TenonAuthority
import TenonCore
import TenonSecurity
import TenonWire
import Testing

@testable import TenonDeploy
@testable import tenon

/// The services around a cluster, and the folder, after a loss.
final class ServicePlacesTests {
    private let root = NSTemporaryDirectory() + "tenon-services-\(UUID())"
    private var folder: DeploymentFolder { DeploymentFolder(root + "/new") }

    deinit { try? FileManager.default.removeItem(atPath: root) }

    private static func file(_ services: String, policy: String = #""ack": "city""#, hosts: Int = 5)
        -> String
    {
        let places = [("sh", "a"), ("sh", "a"), ("sh", "b"), ("bj", "c"), ("bj", "d"), ("bj", "d")]
        let rows = places.prefix(hosts).enumerated().map { place, names in
            #"{"name": "h\#(place + 1)", "address": "10.0.0.\#(place + 1)", "city": "\#(names.0)", "dc": "\#(names.1)"}"#
        }
        let keyspace = #"{"name": "k", "survive": "dc", "replicas": 5, \#(policy)}"#
        return
            #"{"hosts": [\#(rows.joined(separator: ","))], "keyspaces": [\#(keyspace)], \#(services)}"#
    }

    private static let inS3 = #""backup": {"to": "s3://b/c"}"#

    @discardableResult
    private func render(_ text: String, in target: DeploymentFolder? = nil, isDryRun: Bool = false)
        throws -> Rendering
    {
        let deployment = try Deployment.read(Array(text.utf8), from: "file").deployment
        return try Rendering(
            deployment, source: Array(text.utf8), in: target ?? folder, isDryRun: isDryRun)
    }

    private func text(_ name: String, in target: DeploymentFolder? = nil) throws -> String {
        try #require((target ?? folder).file(name).read().text)
    }

    @Test(arguments: [
        (
            #""backup": {"to": "/srv/b", "hosts": ["h4", "h5"]}"#,
            #"bj would stop all backup agents"#
        ),
        (inS3 + #", "monitor": {"host": "h2"}"#, #""hosts": ["h2", "h4"] in "monitor""#),
        (inS3 + #", "gateway": {"hosts": ["h1", "h3"]}"#, "sh would stop all gateways"),
    ])
    func `a service within one promised loss is refused`(services: String, words: String) {
        let error = #expect(throws: SecurityError.self) { try self.render(Self.file(services)) }
        #expect("\(error.map { "\($0)" } ?? "")".contains(words))
        #expect(!folder.topology.exists)
    }

    @Test func `a file that promises no city needs only two datacenters`() throws {
        let services = #""backup": {"to": "/srv/b", "hosts": ["h4", "h5"]}"#
        try render(Self.file(services, policy: #""ack": "majority""#))
        let unit = try text("hosts/h5/systemd/tenon-backup.service.d/topology.conf")
        #expect(unit.contains("--name=h5"))
    }

    @Test func `by default, both cities have an agent, and a monitor with its own runbooks`() throws
    {
        try render(Self.file(Self.inS3))
        for number in [1, 4] {
            let unit = try text("hosts/h\(number)/systemd/tenon-backup.service.d/topology.conf")
            #expect(!unit.contains("--name"))
            let settings = try text("hosts/h\(number)/prometheus.yml")
            #expect(settings.contains("https://10.0.0.\(number):7601/console/runbooks"))
        }
    }

    /// Deploys five founders, and adds h6. Then copies the hosts' files to `found`.
    private func loseFolder() throws -> DeploymentFolder {
        let (old, file) = (DeploymentFolder(root + "/old"), Self.file(Self.inS3, hosts: 6))
        try render(Self.file(Self.inS3), in: old)
        try old.bind(toCluster: "one")
        try render(file, in: old)
        try old.authority.issueFolder(
            for: .node(NodeID(6)), in: old.path + "/hosts/h6/nodes/h6/certs")
        try render(file)
        for host in (1...6).map({ "h\($0)" }) {
            try folder.file("found/\(host)/cluster-id").write(Bytes("one\n"))
            for name in ["node.json", "master.key", "certs/ca.pem", "certs/node.pem"] {
                try folder.file("found/\(host)/\(host)/\(name.trimmingPrefix("certs/"))")
                    .write(old.file("hosts/\(host)/nodes/\(host)/\(name)").read())
            }
        }
        try folder.file("found/h3/standby.key").write(Bytes("pair"))
        return old
    }

    @Test func `an adopted folder has the keys and the founders of the hosts, and a new CA`() throws
    {
        let (old, file) = (try loseFolder(), Self.file(Self.inS3, hosts: 6))
        let plan = try render(file, isDryRun: true).adoption
        #expect(plan.count == 4 && !folder.clusterID.exists)
        #expect(try render(file).adoption == [] && !folder.clusterID.exists)
        try folder.file("found/confirmed").write(Bytes())
        #expect(try render(file).adoption == plan)
        for name in ["h1", "h6"].flatMap({
            ["\($0)/nodes/\($0)/node.json", "\($0)/nodes/\($0)/master.key"]
        }) {
            #expect(try text("hosts/" + name) == text("hosts/" + name, in: old))
        }
        let (trusted, lost) = (try folder.authority.trusted(), try old.authority.trusted()[0])
        #expect(
            trusted.map(\.domain) == [lost.domain, lost.domain] && trusted[1].bytes == lost.bytes)
        let client = try folder.certificates(ofClient: "backup").load()
        #expect(client.certificate.issuer == trusted[0].subject)
        #expect(try text("standby.key") == "pair")
        #expect(try render(file).changes == [] && !folder.file("found").exists)
    }

    @Test func `hosts of two clusters are not adopted`() throws {
        _ = try loseFolder()
        try folder.file("found/h2/cluster-id").write(Bytes("two\n"))
        try folder.file("found/confirmed").write(Bytes())
        #expect(throws: SecurityError.self) { try self.render(Self.file(Self.inS3, hosts: 6)) }
        #expect(try !folder.clusterID.exists && folder.authority.trusted().count == 1)
    }
}
