import TenonCore
import TenonDirectory
import TenonWire
import Testing

/// The sites that tell a witness which entries it may drop (Rule C7).
@Suite struct SiteViewTests {
    @Test func `a cluster has sites as soon as it has a witness`() {
        let nodes = ["a", "a", "b", "c"].enumerated().map { place, city in
            Directory.Node(
                id: NodeID(UInt32(place + 1)), name: "n\(place + 1)", address: "",
                locality: "city=\(city),dc=\(place)")
        }
        var directory = InitialDirectory.content(nodes, count: 1)
        directory.keyspaces[0].policy.survive = .city
        #expect(SiteView(directory).sites(of: .default).isEmpty)
        directory.nodes[3].isWitness = true
        let sites = SiteView(directory).sites(of: .default)
        #expect(nodes.map { sites[$0.id] } == [SiteID(1), SiteID(1), SiteID(2), SiteID(3)])
    }
}
