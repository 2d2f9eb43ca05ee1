import Dispatch
import NIOCore
import NIOPosix
import TenonCore
import TenonTestTraits
import Testing

@testable import TenonClient

/// A name server whose names that begin with `slow` answer only on request.
private final class MockNameServer: Sendable {
    let answer = Locked<String?>("127.0.0.1")
    let asked = Locked<[String]>([])
    let gate = DispatchSemaphore(value: 0)

    func names(patience: TimeAmount = .hours(1), namesMax: Int = 1_024) -> HostNames {
        HostNames(patience: patience, namesMax: namesMax) { [self] name in
            asked.withLock { $0.append(name) }
            if name.hasPrefix("slow") { gate.wait() }
            return answer.withLock { $0 }.map(HostNames.askSystem) ?? .failure(.unknown)
        }
    }
}

@Suite(.timeLimit(.minutes(30)), .waits) struct HostNamesTests {
    private let server = MockNameServer()
    private let loop = MultiThreadedEventLoopGroup.singleton.next()

    private func address(
        of host: String, _ names: HostNames, within limit: TimeAmount = .seconds(600)
    ) async throws -> String? {
        try await names.addresses(of: host, within: limit, on: loop).get().first?.ipAddress
    }

    private func expect(_ failure: HostNames.Failure, for host: String, _ names: HostNames) async {
        await #expect(throws: failure) { try await address(of: host, names, within: .zero) }
    }

    @Test(arguments: ["127.0.0.2", "::1"])
    func `an IP address needs no look-up`(host: String) async throws {
        #expect(try await address(of: host, server.names()) == host)
        #expect(server.asked.withLock { $0 } == [])
    }

    @Test func `a hundred names that hang delay no other name`() async throws {
        let names = server.names()
        defer { for _ in 0..<100 { server.gate.signal() } }
        for number in 0..<100 { await expect(.silent, for: "slow\(number)", names) }
        #expect(try await address(of: "quick", names) == "127.0.0.1")
    }

    @Test func `all attempts share a slow look-up, whose answer then stays usable`() async throws {
        let names = server.names(patience: .zero)
        for _ in 0..<10 { await expect(.silent, for: "slow", names) }
        let waiting = names.addresses(of: "slow", within: .seconds(600), on: loop)
        server.gate.signal()
        #expect(try await waiting.get().count == 1)
        #expect(server.asked.withLock { $0 } == ["slow"])
        defer { server.gate.signal() }
        #expect(try await address(of: "slow", names, within: .zero) == "127.0.0.1")
    }

    @Test func `a new address replaces the last address, and a failure does not`() async throws {
        let names = server.names()
        for (answer, expected) in [("127.0.0.1", "127.0.0.1"), (nil, "127.0.0.1"), ("::1", "::1")] {
            server.answer.withLock { $0 = answer }
            #expect(try await address(of: "node", names) == expected)
        }
    }

    @Test func `a full table forgets idle names, and starts no further thread`() async throws {
        let names = server.names(namesMax: 1)
        defer { server.gate.signal() }
        #expect(try await address(of: "node", names) != nil)
        await expect(.silent, for: "slow", names)
        await expect(.busy, for: "node", names)
    }

    @Test func `a connection uses the last address, or names the cause`() async throws {
        let names = server.names()
        let listener = try await ServerBootstrap(group: loop).bind(host: "127.0.0.1", port: 0).get()
        defer { listener.close(promise: nil) }
        let port = try #require(listener.localAddress?.port)
        func connect(to host: String) async throws {
            try await ClientBootstrap(group: loop)
                .connect(to: host, port: port, within: .seconds(600), on: loop, names: names).get()
                .close()
        }
        try await connect(to: "node")
        server.answer.withLock { $0 = nil }
        try await connect(to: "node")
        await #expect(throws: HostNames.Failure.unknown) { try await connect(to: "other") }
    }
}
