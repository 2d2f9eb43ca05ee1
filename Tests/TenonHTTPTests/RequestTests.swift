import NIOHTTP1
import TenonClient
import TenonCore
import TenonOperations
import TenonRequests
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonHTTP

/// The checks of a request that need no node. `Tests/HTTP` tests real clusters.
@Suite(.waits) struct RequestTests {
    private let time = WallTime(milliseconds: 0x0190_0000_0000)

    private func status(_ work: () throws -> Void) -> UInt {
        do { try work() } catch { return (error as? TenonHTTP.Response)?.status.code ?? 0 }
        return 200
    }

    @Test func `a key is the rest of the path, byte for byte`() throws {
        #expect(
            try Resource(.PUT, path: "/v1/kv/k/a//../%FF%2f+")
                == .key(keyspace: "k", Bytes(Array("a//../".utf8) + [0xFF, 0x2F, 0x2B])))
        #expect(try Resource(.GET, path: "/v1/kv/k") == .scan(keyspace: "k"))
    }

    @Test(
        arguments: [
            ("GET", "/nothing", 404), ("GET", "/console/../v1/status", 404), ("GET", "", 404),
            ("GET", "/console/nothing.js", 404), ("POST", "/metrics", 405),
            ("PUT", "/console", 405),
            ("DELETE", "/v1/kv/k", 405), ("DELETE", "/v1/kv/k/", 400), ("GET", "/v1/kv/k/%f", 400),
        ] as [(String, String, UInt)])
    func `a wrong path or method is refused`(method: String, path: String, code: UInt) {
        #expect(status { _ = try Resource(HTTPMethod(rawValue: method), path: path[...]) } == code)
    }

    @Test(arguments: ["?prefx=a", "?at=1&at=2", "?at=%"])
    func `no parameter is ignored`(query: String) {
        #expect(status { _ = try RequestTarget(query).parameters(allowing: ["at"]) } == 400)
    }

    @Test(
        arguments: [
            ([:], 200), (["Host": "localhost:7601", "Origin": "http://localhost:7601"], 200),
            (["Host": "[::1]:7601"], 200), (["Host": "Proxy.example"], 200),
            (["Host": "127.0.0.1:7601", "Origin": "https://proxy.example"], 200),
            (["Host": "evil.example:7601"], 403), (["Host": "127.0.0.1.evil.example"], 403),
            (["Host": "127.0.0.1:7601", "Origin": "http://127.0.0.1:8000"], 403),
            (["Origin": "null"], 403), (["Sec-Fetch-Site": "cross-site"], 403),
        ] as [([String: String], UInt)])
    func `a page of another site gets no answer`(headers: [String: String], code: UInt) {
        let keeper = Gatekeeper(
            credentials: nil, hosts: ["proxy.example"], acceptsTokenAlone: false)
        let (all, local) = (HTTPHeaders(Array(headers)), Transport(address: "", isLoopback: true))
        #expect(status { _ = try keeper.admit(all, needing: .token, on: local, at: time) } == code)
    }

    @Test(
        arguments: [
            ([], nil, 200), (["1"], nil, 503), (["6"], 7, 200), (["7"], 7, 200), (["8"], 7, 503),
            (["7", "8"], 7, 503), (["new"], 7, 400), (["1"], 1 << 32 | 1, 200),
            (["4294967297"], 2 << 32 | 1, 503), ([], 2 << 32 | 1, 200),
        ] as [([String], UInt64?, UInt)])
    func `a node refuses a client that knows a newer epoch`(
        known: [String], own: UInt64?, code: UInt
    ) {
        let headers = HTTPHeaders(known.map { ("tenon-epoch", $0) })
        #expect(status { try EpochHeader.check(headers, against: own.map { Epoch($0) }) } == code)
    }

    @Test func `an idempotency key names one session for each principal`() throws {
        func session(_ key: String, of principal: String = "a") throws -> Session {
            try #require(IdempotencyKey(key)).session(of: principal, at: time)
        }
        let key = "01900000-0000-7abc-8000-000000000001"
        #expect(try session(key) == session("\"\(key.uppercased())\""))
        #expect(try session(key) == session(key.filter { $0 != "-" }))
        #expect(try session(key).firstIssue.wallTime == time)
        #expect(try session(key).client != session(key, of: "b").client)
        #expect(try session(key).client != session(key.dropLast() + "2").client)
        #expect(IdempotencyKey("01900000-0000-4abc-8000-000000000001") == nil)
        _ = try session("01900000-03e8-7abc-8000-000000000001")
        for early in ["01900000-03e9-7abc-8000-000000000001", "ffffffffffff7fffffffffffffffffff"] {
            let error = #expect(throws: TenonError.self) { try session(early) }
            #expect(error?.status.code == 422)
        }
    }

    @Test func `a node that lacks the cluster's time does not blame the client's clock`()
        async throws
    {
        let key = try #require(IdempotencyKey("01900000-03e9-7abc-8000-000000000001"))
        let moment = ClusterMoment(time: time, isAgreed: false)
        let error = await #expect(throws: TenonError.self) {
            try await key.run(.get(key: "a"), of: "a", at: moment) { _ in "the write has run" }
        }
        #expect(error?.status == .serviceUnavailable)
    }

    @Test func `a key from before a migration is tried once in each form`() async throws {
        let key = try #require(IdempotencyKey("01900000-0000-7abc-8000-000000000001"))
        var sequences: [UInt64] = []
        let error = await #expect(throws: TenonError.self) {
            try await key.run(
                .put(key: "a", value: "1", condition: .none), of: "a",
                at: ClusterMoment(time: time)
            ) { session throws(TenonError) in
                sequences.append(session.sequence.rawValue)
                throw TenonError(refusal: WriteFingerprint.Conflict.otherForm.rawValue)
            }
        }
        // Nodes of all releases must derive this number.
        let marked: UInt64 = 0xF7B3_C767_C960_0000
        #expect(sequences == [marked, 1])
        #expect(error?.status == .conflict)
    }

    @Test func `a new connection displaces the idlest, and never a running request`() {
        var bounds = HTTPBounds(connectionsMax: 2)
        #expect([bounds.opened(1), bounds.opened(2)] == [nil, nil])
        bounds.note(1, isBusy: true)
        #expect(bounds.opened(3) == 2)
        bounds.note(3, isBusy: true)
        #expect(bounds.opened(4) == 4)
    }

    @Test func `unread answers use up the memory for bodies, but not for small answers`() {
        var bounds = HTTPBounds(connectionsMax: 2)
        let verdicts = [
            bounds.reserve(answer: HTTPBounds.bytesMax), bounds.reserve(body: 1),
            bounds.reserve(answer: 1 << 20), bounds.reserve(answer: 100),
        ]
        #expect(verdicts == [true, false, false, true])
    }
}
