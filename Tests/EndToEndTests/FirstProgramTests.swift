import Foundation
import TenonClient
import TenonTestTraits
import Testing

/// Programs as a new user writes them: `import TenonClient` alone gives all names.
@Suite(
    "First programs", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct FirstProgramTests {
    private struct Account: Codable, Equatable {
        var owner: String
        var balance: Int
    }

    private func withAccounts(_ body: @Sendable (Keyspace) async throws -> Void) async throws {
        try await TestCluster.with { cluster in
            let endpoints = cluster.endpoints.split(separator: ",").map(String.init)
            try await withTenonClient(
                endpoints: endpoints, certificates: cluster.certificates,
                configuration: Patience.client
            ) { tenon in
                try await body(tenon.keyspace("default"))
            }
        }
    }

    @Test("Variables of several types are keys and values")
    func variables() async throws {
        try await withAccounts { accounts in
            let name = "alice"
            let bytes: [UInt8] = [0, 255]
            try await accounts.put(name, "100")
            try await accounts.put("\(name)/photo", Data(bytes))
            try await accounts.put(bytes, name.dropFirst())
            #expect(try await accounts.get(name)?.text == "100")
            #expect(try await accounts.get("alice/photo")?.bytes.array == bytes)
            #expect(try await accounts.get(Bytes(bytes))?.text == "lice")
            #expect(try await accounts.get("nobody") == nil)
            let values = try await accounts.getMany([name, "nobody"])
            #expect(values.map { $0?.text } == ["100", nil])
            #expect(try await accounts.delete(name).found)
        }
    }

    @Test("A scan takes a prefix, or two borders")
    func scans() async throws {
        try await withAccounts { accounts in
            try await accounts.putMany([
                "user/1": "a", "user/2": "b", "user/3": "c", "visitor": "d",
            ])
            let prefix = "user/"
            var names: [String?] = []
            for try await user in accounts.scan(prefix: prefix) { names.append(user.value.text) }
            #expect(names == ["a", "b", "c"])
            names = []
            for try await user in accounts.scan(from: "user/2", to: "w", isReversed: true) {
                names.append(user.key.text)
            }
            #expect(names == ["visitor", "user/3", "user/2"])
            try await accounts.deleteRange(prefix: prefix)
            #expect(try await accounts.get("user/1") == nil)
            #expect(try await accounts.get("visitor") != nil)
        }
    }

    @Test("A write on condition fails with the present value")
    func conditions() async throws {
        try await withAccounts { accounts in
            let version = try await accounts.put("alice", "100", if: .absent)
            try await accounts.put("alice", "90", if: .version(version))
            let error = await #expect(throws: TenonError.self) {
                try await accounts.put("alice", "80", if: .version(version))
            }
            #expect(error?.kind == .conditionFailed)
            #expect(error?.outcome == .notApplied)
            #expect(error?.current?.text == "90")
            let expected = "90"
            try await accounts.put("alice", "70", if: .value(expected))
        }
    }

    @Test("Money moves between two keys, or not at all")
    func transfer() async throws {
        try await withAccounts { accounts in
            try await accounts.putMany([("alice", "100"), ("bob", "0")])
            let balances = try await accounts.getMany(["alice", "bob"])
            let alice = try #require(balances[0])
            let bob = try #require(balances[1])
            for isFirst in [true, false] {
                let result = try await accounts.transaction(
                    if: [
                        .key("alice", .version(alice.version)), .key("bob", .version(bob.version)),
                    ],
                    then: [.put("alice", "90"), .put("bob", "10")],
                    else: [.get("alice")])
                #expect(result.succeeded == isFirst)
                guard !isFirst, case .value(let now) = result.results[0] else { continue }
                #expect(now?.text == "90")
            }
        }
    }

    @Test("A Codable value is stored and loaded with one call each")
    func codable() async throws {
        try await withAccounts { accounts in
            let alice = Account(owner: "Alice", balance: 100)
            try await accounts.put("alice", json: alice)
            #expect(try await accounts.get("alice", as: Account.self) == alice)
            #expect(try await accounts.get("nobody", as: Account.self) == nil)
            let error = await #expect(throws: TenonError.self) {
                try await accounts.get("alice", as: [Int].self)
            }
            #expect(error?.kind == .malformedValue)
            let bob = Account(owner: "Bob", balance: 0)
            try await accounts.transaction(then: [try .put("bob", json: bob), .delete("alice")])
            #expect(try await accounts.get("bob")?.decoded(as: Account.self) == bob)
        }
    }
}
