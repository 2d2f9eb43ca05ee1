import TenonCore
import TenonSimulator
import TenonWire
import Testing

/// With separated duties, two persons replace a disk, and neither can do it alone.
struct SuccessorConsentTests {
    private let cluster: SimulatedCluster

    init() throws {
        cluster = try SimulatedCluster.secured(seed: 4)
        try cluster.change(.grant(Grant(principal: "olga", role: "operator", until: .never)))
        try cluster.change(.grant(Grant(principal: "sam", role: "security", until: .never)))
    }

    /// Returns the refusal of a person's order; nil if the order is carried out.
    private func refusal(of order: AccessOrder, by person: String) -> String? {
        let client = cluster.client(.client(person))
        let result = cluster.call(.direct(.access(order)), as: client, tablet: .directory)
        cluster.run(for: .milliseconds(500))
        return result.isAnswered ? nil : "\(result)"
    }

    @Test func `the role security replaces only the stopped member that an operator has named`() {
        let consent = AccessOrder.consentToSuccessor(node: "n3")
        let invitation = AccessOrder.inviteSuccessor(node: "n3")
        #expect(refusal(of: consent, by: "olga")?.contains("running node") == true)
        cluster.crash(3)
        cluster.run(for: .seconds(3))
        for person in ["sam", "olga"] {
            #expect(refusal(of: invitation, by: person)?.contains("n3 --consent") == true)
        }
        #expect(refusal(of: consent, by: "sam")?.contains("role operator") == true)
        #expect(refusal(of: consent, by: "olga") == nil)
        #expect(refusal(of: invitation, by: "olga")?.contains("alone") == true)
        #expect(refusal(of: .inviteSuccessor(node: "n2"), by: "sam")?.contains("alone") == true)
        #expect(refusal(of: invitation, by: "sam") == nil)

        cluster.reuse(3, keepingName: true)
        #expect(cluster.join(3) == nil)
        #expect(cluster.directoryComes { $0.node(NodeID(3)) == nil })
        cluster.crash(3)
        cluster.run(for: .seconds(3))
        #expect(refusal(of: invitation, by: "sam")?.contains("alone") == true)
    }

    @Test func `a node with another name takes a lost member's address only with consent`() {
        cluster.crash(3)
        cluster.run(for: .seconds(3))
        cluster.reuse(3)
        #expect(cluster.join(3)?.contains("n3 --consent") == true)
        #expect(refusal(of: .consentToSuccessor(node: "n3"), by: "olga") == nil)
        #expect(cluster.join(3) == nil)
        #expect(cluster.directoryComes { $0.node(NodeID(3)) == nil && $0.nodes.count == 3 })
    }
}
