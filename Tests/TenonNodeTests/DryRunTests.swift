import TenonCore
import TenonSimulator
import TenonWire
import Testing

/// A dry run gets the answer of the real run, and changes nothing (Rule P3).
struct DryRunTests {
    private let cluster: SimulatedCluster

    init() throws { cluster = try SimulatedCluster.secured() }

    private static func request(_ body: RequestBody, isDryRun: Bool) -> Request {
        var header = RequestHeader(
            epoch: .first, timeoutMilliseconds: 2_000, keyspace: .directory, tablet: .directory,
            generation: .first)
        if isDryRun { header.trace = .dryRun }
        return Request(header: header, body: body)
    }

    /// Returns the refusal of an order; nil if it passes.
    private func refusal(of order: DirectoryOrder, by name: String, isDryRun: Bool) throws
        -> String?
    {
        let request = Self.request(.direct(order), isDryRun: isDryRun)
        let credential = cluster.client(.client(name)).credential
        for node in 1...3 {
            guard let answer = cluster.ask(node, request, as: credential) else { break }
            cluster.run(for: .milliseconds(300))
            guard case .refusal(let refusal) = answer else { return nil }
            if refusal.reason != .notLeader { return refusal.message }
        }
        throw BrokenPromise(promise: "the leader answers")
    }

    @Test func `each order has the same answer in both runs`() throws {
        let create = DirectoryOrder.createKeyspace(name: "bank", KeyspaceSettings())
        let grant = DirectoryOrder.access(
            .grant(Grant(principal: "x", role: "auditor", until: .never)))
        let orders: [(DirectoryOrder, String, passes: Bool)] = [
            (create, "stranger", false), (create, "admin", true), (create, "admin", false),
            (.remove(node: "n2", replacement: nil), "admin", false),
            (.drain(node: "n9"), "admin", false), (grant, "x", false), (grant, "admin", true),
            (.dropKeyspace(name: "bank"), "admin", true),
        ]
        for (order, name, passes) in orders {
            let rehearsed = try refusal(of: order, by: name, isDryRun: true)
            guard try refusal(of: order, by: name, isDryRun: false) == rehearsed else {
                throw BrokenPromise(promise: "both runs agree")
            }
            #expect((rehearsed == nil) == passes, "\(order): \(rehearsed ?? "")")
        }
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.dryRunCommits, breaking: "both runs agree") {
                    try DryRunTests().`each order has the same answer in both runs`()
                }
            }
        }
    #endif

    @Test func `a node without dry runs cannot mistake one for an order`() throws {
        func kind(_ body: RequestBody, isDryRun: Bool) throws -> UInt8 {
            var writer = ByteWriter()
            let request = Self.request(body, isDryRun: isDryRun)
            request.encode(to: &writer)
            let bytes = Bytes(writer.take())
            #expect(try Request(from: bytes) == request)
            return bytes[RequestHeader.byteCount]
        }
        for body in [RequestBody.direct(.drain(node: "n1")), .acceptClock, .compact(.default)] {
            #expect(try kind(body, isDryRun: true) == 18 && kind(body, isDryRun: false) != 18)
        }
    }
}
