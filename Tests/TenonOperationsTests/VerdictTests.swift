import Foundation
import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct VerdictTests {
    private var directory = Sample.directory()

    init() { (directory.tablets[0].lower, directory.keyspaces[0].policy.survive) = ("", .node) }

    private func findings(down: [String] = [], _ adjust: (inout NodeStatus) -> Void = { _ in })
        -> [Finding]
    {
        Sample.survey(directory, down: down, adjust).status.verdict()?.findings ?? []
    }

    @Test func `each kind has its own name, and a runbook that lists it`() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../Docs/Guides/Runbooks.md")
        let sections = try String(contentsOf: file, encoding: .utf8).components(
            separatedBy: "\n## ")
        for kind in Finding.Kind.allCases {
            let section = sections.first {
                $0.prefix { $0 != "\n" }.lowercased().replacing(" ", with: "-") == kind.runbook
            }
            #expect(section?.contains("`\(kind.name)`") == true, "\(kind.name)")
        }
        #expect(Set(Finding.Kind.allCases.map(\.name)).count == Finding.Kind.allCases.count)
    }

    @Test func `the text, the JSON and the console show the same finding`() throws {
        #expect(findings().isEmpty)
        let down = ["n2", "n3", "n4"]
        let (survey, finding) = (Sample.survey(directory, down: down), findings(down: down)[0])
        #expect(finding.kind == .noMajority && finding.keyspaces == ["k"] && finding.nodes == down)
        #expect(survey.status.table.contains("verdict: stopped: k\nSTOPPED: \(finding.text)\n"))
        #expect(survey.status.json["verdict"] == "stopped")
        #expect(survey.status.json.text.contains(finding.json.text))
        #expect(survey.overview(for: Rights()).text.contains(finding.json.text))
    }

    @Test(arguments: [1, 2]) mutating func `fewer than three voters are too few`(count: Int) {
        directory.nodes.removeLast(3)
        directory.keyspaces[0].replicas = 3
        directory.tablets[0].voters.removeLast(5 - count)
        #expect(findings().map(\.kind) == [.tooFewCopies])
        #expect(findings()[0].text.hasPrefix("k: \(count) of 3 copies"))
        #expect(findings()[0].remedies.last == .addNode)
    }

    @Test mutating func `a stalled voter is a missing copy, and a slow one is not`() {
        directory.repair.nodes = [.init(id: NodeID(2), troubles: .slow, phase: .unneeded)]
        #expect(findings().map(\.kind) == [.nodeSlow])
        directory.repair.nodes[0].troubles = .stalled
        #expect(findings().map(\.kind) == [.tooFewCopies, .node(.diskStalled)])
        #expect(findings()[0].text == "k: 4 of 5 copies work, because the disk hangs on n2")
    }

    @Test mutating func `a drained node that could take a copy is the first remedy`() {
        func remedies() -> [Remedy]? { findings().first { $0.kind == .moveBlocked }?.remedies }
        directory.obstacles = [
            MoveObstacle(.noNode, keyspace: Sample.keyspace, node: NodeID(2), tablet: TabletID(2))
        ]
        directory.tablets[0].voters.removeLast()
        directory.nodes[0].state = .draining
        #expect(remedies() == [.addNode], "this node has a copy already")
        directory.nodes[4].state = .draining
        #expect(remedies() == [.undrain(node: "n5"), .addNode])
        directory.keyspaces[0].options.onlyIn = ["elsewhere"]
        #expect(remedies() == [.addNode], "the keyspace may not use this node")
        directory.keyspaces[0].options.onlyIn = nil
        directory.nodes[0].yieldMajority()
        #expect(remedies() == [.addNode], "the move is part of the drain")
        directory.keyspaces[0].options.onlyIn = ["sh", "sz"]
        #expect(remedies() == [.undrain(node: "n5"), .addNode], "copies must leave bj")
    }

    @Test mutating func `a move that may wait for an absent node names it`() {
        let obstacle = MoveObstacle(
            .noNode, keyspace: Sample.keyspace, node: NodeID(2), tablet: TabletID(2))
        directory.repair.nodes = [2, 5].map {
            .init(id: NodeID($0), troubles: .absent, phase: .unneeded)
        }
        #expect(obstacle.remedies(in: directory) == [.start(["n5"]), .addNode])
        directory.keyspaces[0].options.onlyIn = ["elsewhere"]
        #expect(obstacle.remedies(in: directory) == [.addNode])
    }

    @Test mutating func `obstacles and missing tablets are findings`() {
        directory.obstacles = [
            MoveObstacle(.noSpace, keyspace: Sample.keyspace, node: NodeID(2), tablet: TabletID(2))
        ]
        #expect(
            findings().map(\.text) == [
                "k: no fitting node has the space for a copy of tablet 2 from n2"
            ])
        directory.obstacles[0].cause = .notStarted
        #expect(findings().map(\.kind) == [.notStarted])
        (directory.obstacles, directory.tablets[0].upper) = ([], "m")
        #expect(findings().map(\.kind) == [.notStarted])
    }

    @Test func `a tablet whose replicas know only a lost leader is stopped`() {
        #expect(findings(down: ["n1"]).map(\.kind) == [.noLeader, .nodeSilent])
        let led = findings(down: ["n1"]) { $0.tablets[0].leader = NodeID(2) }
        #expect(led.map(\.kind) == [.tooFewCopies, .nodeSilent])
    }

    @Test mutating func `a thousand keyspaces with one cause are one finding`() {
        for number in 3..<1_002 as Range<UInt32> {
            var (keyspace, tablet) = (directory.keyspaces[0], directory.tablets[0])
            (keyspace.id, keyspace.name) = (KeyspaceID(number), "k\(number)")
            (tablet.id, tablet.keyspace) = (TabletID(UInt64(number)), keyspace.id)
            directory.keyspaces.append(keyspace)
            directory.tablets.append(tablet)
        }
        #expect(findings(down: ["n5"]).map(\.keyspaces.count) == [1_000, 0])
    }

    @Test func `a status keeps the kinds of its warnings on the wire`() throws {
        var status = Sample.status(of: directory.nodes[0], in: directory)
        status.problems = NodeWarning.Kind.allCases.suffix(16).map {
            NodeWarning($0, "text", keyspace: $0 == .quota ? Sample.keyspace : nil)
        }
        var writer = ByteWriter()
        Answer.status(status).encode(to: &writer)
        #expect(try Answer(from: Bytes(writer.take())) == .status(status))
    }

    @Test mutating func `no removal is advised while it would wait for a stopped keyspace`() {
        directory.repair.nodes = [.init(id: NodeID(5), troubles: .absent, phase: .cityLost)]
        #expect(RepairReport(directory).progress.joined().contains("tenon node remove n5"))
        directory.repair.nodes += [3, 4].map {
            .init(id: NodeID($0), troubles: .absent, phase: .cityLost)
        }
        #expect(!RepairReport(directory).progress.joined().contains("tenon node remove"))
    }
}
