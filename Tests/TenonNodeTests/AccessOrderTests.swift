import TenonCore
import TenonNodeLoop
import TenonSimulator
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonRequestGate

@Suite struct AccessOrderTests {
    private func refusal(of order: DirectoryOrder, _ cluster: SimulatedCluster) -> String {
        cluster.call(.direct(order), tablet: .directory).lastRefusal?.message ?? "accepted"
    }

    @Test func `the last security principal keeps its role, also against an end date`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let soon = cluster.wallTime.later(by: .days(1))
        try cluster.change(.grant(Grant(principal: "temporary", role: "security", until: soon)))
        for order in [
            AccessOrder.revoke(principal: "admin", role: nil),
            .grant(Grant(principal: "admin", role: "security", until: soon)),
        ] {
            #expect(refusal(of: .access(order), cluster).contains("no principal would keep"))
        }
        #expect(refusal(of: .access(.dropRole("security")), cluster).contains("built in"))
    }

    @Test func `nobody drops, alters or splits the audit log`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let orders: [DirectoryOrder] = [
            .dropKeyspace(name: "audit"),
            .alterKeyspace(name: "audit", KeyspaceSettings(replicas: 1)),
            .splitTablet(SimulatedCluster.auditTablet, at: "0"),
        ]
        for order in orders { #expect(refusal(of: order, cluster).contains("audit")) }
    }

    @Test func `a new keyspace with an old name has no rules`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let client = try cluster.principal("p", may: .read)
        for order in [
            DirectoryOrder.dropKeyspace(name: "default"),
            .createKeyspace(name: "default", KeyspaceSettings()),
        ] {
            #expect(refusal(of: order, cluster) == "accepted")
            cluster.run(for: .seconds(3))
        }
        cluster.keyspaces[TabletID(4)] = KeyspaceID(2)
        #expect(cluster.call(.get(key: "a", at: nil), tablet: TabletID(4)).isAnswered)
        #expect(cluster.call(.get(key: "a", at: nil), as: client, tablet: TabletID(4)).isDenied)
    }

    @Test func `an invitation is for one name and one folder, and ends with its node`() throws {
        let cluster = try SimulatedCluster.secured()
        func join(_ name: String, folder: UInt64) -> Bool {
            let order = DirectoryOrder.join(
                name: name, address: "host:\(folder)", locality: "",
                folder: FolderID(high: 0, low: folder))
            return cluster.call(
                .direct(order), as: cluster.client(.node(NodeID(4))), tablet: .directory
            ).isAnswered
        }
        #expect(!join("n4", folder: 1))
        try cluster.change(.invite(node: "n4"))
        #expect(
            [
                join("n5", folder: 1), join("n4", folder: 1), join("n4", folder: 1),
                join("n4", folder: 2),
            ] == [false, true, true, false])
        #expect(refusal(of: .remove(node: "n4", replacement: nil), cluster) == "accepted")
        #expect(
            cluster.run(within: .seconds(20)) {
                cluster.host(1).node?.cluster.directory.nodes.count == 3
            })
        #expect(!join("n4", folder: 2))
    }

    @Test func `an invitation that ends unused revokes its token`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        for _ in 0..<2 { try cluster.change(.invite(node: "new")) }
        #expect(try cluster.accessReport().rules.revocations.map(\.holder) == [.node(NodeID(2))])
    }

    @Test func `a grant ends on time while the agreed clock is stopped`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let end = cluster.wallTime.later(by: .seconds(5))
        try cluster.change(.grant(Grant(principal: "p", role: "all-data", until: end)))
        let client = cluster.client(.client("p"))
        cluster.host(1).clock.jump(byMilliseconds: -3_600_000)
        #expect(cluster.call(.get(key: "a", at: nil), as: client).isAnswered)
        cluster.run(for: .seconds(6))
        #expect(cluster.call(.get(key: "a", at: nil), as: client).isDenied)
    }

    @Test func `an operator can compare content digests, but not compute them`() throws {
        let cluster = try SimulatedCluster.secured()
        try cluster.change(.grant(Grant(principal: "p", role: "operator", until: .never)))
        #expect(cluster.put("pin", "1234") != nil && cluster.call(.contentDigest).isAnswered)
        cluster.run(for: .seconds(1))
        func digests(_ client: SimulatedClient) -> Set<UInt64?> {
            Set(
                (1...3).map {
                    guard
                        case .answer(.status(let status)) = cluster.call(
                            .status, as: client, at: $0)
                    else { return nil }
                    return status.dataTablets.first?.contentDigest
                })
        }
        let (plain, masked) = (digests(cluster.client), digests(cluster.client(.client("p"))))
        #expect(masked.count == 1 && masked != [nil] && masked != plain)
        // The reference value is from `openssl mac SIPHASH`.
        #expect(
            SipHash.hash(0x0706_0504_0302_0100, key: Secret(Bytes(Array(0..<16))))
                == 0x93F5_F579_9A93_2462)
        let salt = Secret(Bytes(Array(0..<16)))
        #expect(
            SipHash.hash(0x0706_0504_0302_0100, followedBy: Array(8..<15), key: salt)
                == 0xA129_CA61_49BE_45E5)
        #expect(
            SipHash.digest(of: "a", in: KeyspaceID(2), salt: salt)
                != SipHash.digest(of: "a", in: KeyspaceID(3), salt: salt))
    }

    @Test func `a clock that is a year ahead revokes nothing`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let revocation = Revocation(
            .client("p"), issuedThrough: cluster.wallTime.later(by: .days(365)))
        #expect(
            refusal(of: .access(.revokeCertificates(revocation)), cluster).contains("set the clock")
        )
    }
}
