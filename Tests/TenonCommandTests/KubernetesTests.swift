import Foundation
import TenonAuthority
import TenonCore
import TenonSecurity
import TenonText
import TenonWire
import Testing

@testable import TenonDeploy
@testable import tenon

/// The manifests of `tenon deploy`. `Tests/Deploy/kubelet` runs them.
@Suite("A topology file for Kubernetes")
final class KubernetesTests {
    private static let zones: String = #""places": ["a/1", "a/2", "a/3"]"#

    private let folder = DeploymentFolder(NSTemporaryDirectory() + "tenon-pods-\(UUID())")

    deinit { try? FileManager.default.removeItem(atPath: folder.path) }

    private static func file(_ fields: String = zones, _ rest: String = #""backup": false"#)
        -> String
    {
        #"{"kubernetes": {"image": "tenon:1", \#(fields)}, \#(rest)}"#
    }

    private static func file(nodes: Int) -> String { file(zones + #", "nodes": \#(nodes)"#) }

    private func read(_ text: String) throws -> Deployment {
        try Deployment.read(Array(text.utf8), from: "file").deployment
    }

    @discardableResult
    private func render(_ text: String = file(), isDryRun: Bool = false) throws -> [String] {
        try Rendering(read(text), source: Array(text.utf8), in: folder, isDryRun: isDryRun)
            .changes
    }

    private func refusal(of text: String) -> String {
        do {
            try render(text)
            return "accepted"
        } catch {
            return "\(error)"
        }
    }

    /// Renders a file before and after its cluster has answered.
    private func found(_ text: String = file()) throws {
        try render(text)
        try folder.bind(toCluster: "one")
        try render(text)
    }

    /// Acts as `tenon deploy apply` on a cluster of `members` pods, and returns its `next` lines.
    private func apply(_ text: String, members: Int, after: Int? = nil, replacing lost: Int? = nil)
        throws -> [String]
    {
        let deployment = try read(text)
        var directory = Directory(
            nodes: try read(Self.file(nodes: members)).members, keyspaces: [], tablets: [])
        directory.logic = ClusterLogic(.newest)
        var consent = Convergence.Consent()
        consent.replacements = lost.map { [Kubernetes.pod($0)] } ?? []
        let silent: Set<NodeID> = lost.map { [NodeID(UInt32($0 + 1))] } ?? []
        let plan = try Convergence(
            deployment, in: folder,
            Convergence.Cluster(directory, .founding, silent: silent, at: .now), consent)
        #expect(!plan.commands.contains { $0.first == "cert" })
        for (place, node) in deployment.nodes.enumerated() where plan.joining.contains(node.name) {
            let files = folder.certificates(of: node)
            try files.joinFile.write(Bytes("seed:7501"))
            try folder.authority.issueFolder(for: .node(NodeID(UInt32(place + 1))), in: files.path)
        }
        let steps = try #require(KubectlSteps(deployment, in: folder))
        return try steps.follow(plan, members: (0..<(after ?? members)).map(Kubernetes.pod))
            .map { $0.replacing(folder.path + "/", with: "") }
    }

    private func objects(_ kind: String) throws -> [JSON] {
        let list = try JSONFile.parse(folder.file(Kubernetes.manifests).read().array)
        guard case .array(let items)? = list["items"] else { return [] }
        return items.filter { $0["kind"] == .string(kind) }
    }

    private func names(_ kind: String) throws -> [JSON?] {
        try objects(kind).map { $0["metadata"]?["name"] }
    }

    private func spec(_ name: String = "tenon") throws -> JSON {
        try #require(
            (objects("StatefulSet") + objects("Deployment")).first {
                $0["metadata"]?["name"] == .string(name)
            }?["spec"])
    }

    /// Returns the file `node.json` in the secret of a pod.
    private func settings(ofPod pod: String) throws -> String? {
        let name = JSON.string(pod + "-identity")
        let secret = try objects("Secret").first { $0["metadata"]?["name"] == name }
        guard case .string(let text)? = secret?["data"]?["node.json"] else { return nil }
        return Base64.decode(text)?.text
    }

    // MARK: Mistakes

    private static let mistakes: [(String, String)] = [
        (file(zones + #", "node": 3"#), #""node" is unknown in "kubernetes""#),
        (file(zones, #""hosts": []"#), #""hosts" of the file cannot stand beside"#),
        (file().replacing("tenon:1", with: "a b"), #""image" of "kubernetes" must be"#),
        (file(#""nodes": 3"#), #""places" of "kubernetes" must list"#),
        (file(#""places": ["a"]"#), "has a: write the labels as REGION/ZONE"),
        (file(#""places": ["a/1", "b/1"]"#), "has the zone 1 twice"),
        (file(nodes: 2), #""nodes" of "kubernetes" must be at least 3"#),
        (file(#""places": ["a/1", "a/2", "b/3"], "nodes": 5"#), "must be a multiple of 3"),
        (file(zones + #", "namespace": "Bank""#), #""namespace" of "kubernetes" must"#),
        (file(zones + #", "namespace": "a.b""#), #""namespace" of "kubernetes" must"#),
        (file(zones + #", "storage": "100Gi""#), #""storage" of "kubernetes" must be a size"#),
        (file(zones + #", "memory": "1MiB""#), #""memory" of "kubernetes" must be a size"#),
        (file(zones, #""settings": {"memory-bytes": "4GiB"}"#), #"must exceed "memory-bytes""#),
        (file(zones, #""backup": {"to": "/b"}"#), #""claim" of "backup" is missing"#),
        (file(zones, #""backup": {"to": "s3://b/c", "claim": "d"}"#), "beside a backup in S3"),
        (file(zones, #""backup": {"to": "/b", "host": "tenon-0"}"#), #""host" is unknown"#),
        (file(zones, #""backup": false, "gateway": {"pods": 0}"#), #""pods" of "gateway" is 0"#),
        (file(zones, #""backup": false, "keyspaces": {"name": "k", "survive": "city"}"#), "k: "),
    ]

    @Test(arguments: mistakes)
    func `a mistake names its place, and nothing is written`(text: String, words: String) {
        #expect(refusal(of: text).contains(words))
        #expect(!FileManager.default.fileExists(atPath: folder.path))
    }

    @Test func `the places and the namespace of a running cluster stay`() throws {
        try found()
        #expect(refusal(of: Self.file().replacing("a/3", with: "a/4")).contains("must stay"))
        let moved = Self.file(Self.zones + #", "namespace": "other""#)
        #expect(refusal(of: moved).contains("the address of node tenon-0"))
    }

    // MARK: Manifests

    @Test func `a dry run writes nothing, and a second run changes nothing`() throws {
        #expect(try render(isDryRun: true).contains(Kubernetes.manifests))
        #expect(!FileManager.default.fileExists(atPath: folder.path))
        try found()
        #expect(try render() == [])
    }

    @Test func `the services and the ban of a new cluster follow the first answer`() throws {
        let text = Self.file(Self.zones, #""backup": {"to": "s3://b/c"}, "gateway": {}"#)
        try render(text)
        #expect(try names("StatefulSet") == ["tenon"])
        #expect(try objects("ConfigMap").map { $0["data"]?["founding-wait"] } == ["3s"])
        let before = try spec()
        try found(text)
        #expect(try names("StatefulSet") == ["tenon"])
        #expect(try names("Deployment") == ["tenon-backup", "tenon-gateway"])
        #expect(try spec()["updateStrategy"]?["type"] == "OnDelete")
        #expect(try objects("ConfigMap").map { $0["data"]?["founding-wait"] } == ["never"])
        #expect(try objects("ConfigMap").map { $0["immutable"] } == [true])
        #expect(try spec() == before)
        #expect(try spec("tenon-backup").text.contains("AWS_CA_BUNDLE"))
    }

    @Test func `the keys of nodes are immutable, and another folder has another selector`()
        throws
    {
        try render()
        let flags = try objects("Secret").map { $0["immutable"] }
        #expect(flags == Array(repeating: JSON.bool(true), count: 6))
        let first = try spec()["selector"]
        try FileManager.default.removeItem(atPath: folder.path)
        try render()
        #expect(try spec()["selector"] != first)
    }

    @Test func `a setting reaches the node unexpanded, and no key exists without encryption`()
        throws
    {
        let rest = #""backup": false, "encryption": false, "settings": {"http-host": "$(POD)"}"#
        try render(Self.file(Self.zones + #", "memory": "16GiB""#, rest))
        let text = try spec().text
        #expect(text.contains(#"{"name":"TENON_HTTP_HOST","value":"$$(POD)"}"#))
        #expect(text.contains(#"{"name":"TENON_MEMORY_BYTES","value":"8GiB"}"#))
        #expect(try !text.contains("master.key") && objects("Secret").count == 3)
    }

    // MARK: Changes

    private static let kubectlApply: String = "kubectl apply --server-side -f manifests.json"
    private static let kubectlDelete: String = "kubectl -n tenon delete --ignore-not-found "

    @Test func `new pods wait for their invitations, and change no old pod`() throws {
        try found()
        let (template, five) = (try spec()["template"], Self.file(nodes: 5))
        try render(five)
        #expect(try spec()["replicas"] == 3)
        #expect(try apply(five, members: 3) == [Self.kubectlApply])
        #expect(try spec()["replicas"] == 5 && spec()["template"] == template)
        #expect(try settings(ofPod: "tenon-4") == #"{"join":"seed:7501"}"#)
        #expect(
            try settings(ofPod: "tenon-0")?.hasSuffix(#"tenon-2.tenon.tenon.svc:7501"}"#) == true)
        #expect(try apply(five, members: 5) == [])
    }

    @Test func `the certificate of a node also names the service`() throws {
        try render()
        let node = try read(Self.file()).nodes[0]
        #expect(
            try folder.certificates(of: node).load().certificate.hosts
                == ["tenon-0.tenon.tenon.svc", "tenon.tenon.svc"])
    }

    @Test func `a pod stays until its node is removed`() throws {
        try found(Self.file(nodes: 4))
        try render()
        #expect(try apply(Self.file(), members: 4) == [])
        #expect(try spec()["replicas"] == 4)
        let rest = "pvc/data-tenon-3 secret/tenon-3-identity secret/tenon-3-key"
        #expect(
            try apply(Self.file(), members: 4, after: 3) == [
                Self.kubectlApply, Self.kubectlDelete + rest,
            ])
        #expect(try spec()["replicas"] == 3)
    }

    @Test func `no removal leaves the zones uneven`() throws {
        try found(Self.file(nodes: 4))
        var members = try read(Self.file(nodes: 4)).members
        var consent = Convergence.Consent()
        consent.removals = ["tenon-3"]
        let deployment = try read(Self.file())
        func plan() throws -> Convergence {
            let directory = Directory(nodes: members, keyspaces: [], tablets: [])
            return try Convergence(
                deployment, in: folder,
                Convergence.Cluster(directory, .founding, silent: [], at: .now), consent)
        }
        #expect(try plan().commands.last?.prefix(3) == ["node", "remove", "tenon-3"])
        (members[2].locality, members[3].locality) = ("city=a,dc=1", "city=a,dc=3")
        let error = #expect(throws: SecurityError.self) { try plan() }
        #expect(error?.description.contains("2 in 1, 1 in 2, 0 in 3") == true)
    }

    @Test func `a successor gets its secret before its pod and its volume are deleted`()
        throws
    {
        try found()
        #expect(
            try apply(Self.file(), members: 3, replacing: 1) == [
                Self.kubectlDelete + "secret/tenon-1-identity", Self.kubectlApply,
                Self.kubectlDelete + "pvc/data-tenon-1 pod/tenon-1",
            ])
    }
}
