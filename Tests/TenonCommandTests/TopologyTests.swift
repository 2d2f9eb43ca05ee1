import TenonCore
import TenonPlacement
import TenonText
import TenonWire
import Testing

@testable import TenonOperations
@testable import tenon

@Suite("What a topology survives")
struct TopologyTests {
    /// Nodes at these places, and one tablet with voters on some of them.
    private func directory(_ places: [String], voters: [UInt32]) -> Directory {
        Directory(
            nodes: places.enumerated().map { place, locality in
                Directory.Node(
                    id: NodeID(UInt32(place + 1)), name: "n\(place + 1)", address: "",
                    locality: locality)
            },
            keyspaces: [Directory.Keyspace(id: .default, name: "default")],
            tablets: [
                TabletDescriptor(
                    id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil,
                    voters: voters.map { Member(replica: ReplicaID(UInt64($0)), node: NodeID($0)) })
            ])
    }

    @Test("A keyspace is what its worst tablet and the worst loss make of it")
    func check() throws {
        let places = ["city=sh,dc=1", "city=sh,dc=2", "city=bj,dc=1"]
        let check = TopologyCheck(directory(places, voters: [1, 2, 3]), down: [])
        #expect(check.risks.isEmpty && check.problems.isEmpty)
        #expect(check.text.contains("by operator command: sh (1 left, 2 needed)"))
        let keyspace = try #require(check.keyspaces.first)
        #expect(
            keyspace.findings.map(\.worst?.loss.verdict.name) == [
                "by itself", "by itself", "by operator command",
            ])
    }

    @Test("One node more down, too few voters, and labels that are missing are said")
    func risks() throws {
        let places = ["city=sh,dc=1", "city=sh,dc=2", ""]
        let down = TopologyCheck(directory(places, voters: [1, 2, 3]), down: [NodeID(1)])
        #expect(down.risks.count == 1 && down.text.contains("AT RISK: default would not survive"))
        #expect(down.problems.contains { $0.contains("the city of n3 is unknown") })
        #expect(down.keyspaces.first?.findings.last?.worst == nil)
        let few = TopologyCheck(directory(places, voters: [1]), down: [])
        #expect(few.risks == ["default has a tablet with 1 voters instead of 3"])
        #expect(
            try JSONText.encode(few, pretty: false).contains("\"risks\":[\"default has a tablet"))
        let alone = TopologyCheck(directory([places[0]], voters: [1]), down: [])
        #expect(alone.risks == ["default has tablets with 1 voters instead of 3: add nodes"])
    }
}
