import Foundation
import TenonTestTraits
import Testing

/// `tenon undo` with real nodes (Rule B7).
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct UndoCommandTests {
    private static let table =
        #""table":{"name":"user","id":"id","indexes":[{"name":"mail","fields":["mail"],"unique":true}]}"#

    /// Sends one request to `tenon pipe`, and returns its answer.
    @discardableResult
    private func ask(_ fields: String, _ cluster: TestCluster) async throws -> String {
        let answer = try await cluster.pipe("{\(fields)}\n").output
        try #require(answer.contains(#""ok":true"#), "\(answer)")
        return answer
    }

    private func version(in text: String) throws -> String {
        String(try #require(text.firstMatch(of: /version"?[: ]"?(\d+)/)).1)
    }

    @discardableResult
    private func put(user: Int, mail: String, _ cluster: TestCluster) async throws -> String {
        let change = #"{"op":"put","value":"{\"id\":\#(user),\"mail\":\"\#(mail)\"}"}"#
        return try version(
            in: await ask(#""op":"changeRecords",\#(Self.table),"changes":[\#(change)]"#, cluster))
    }

    private func users(with mail: String, _ cluster: TestCluster) async throws -> [Substring] {
        try await ask(#""op":"find",\#(Self.table),"index":"mail","is":"\#(mail)""#, cluster)
            .matches(of: /id\\":(\d+)/).map(\.1)
    }

    private func undo(_ commit: String, _ cluster: TestCluster, _ more: String...) async throws
        -> Binary.Result
    {
        try await cluster.tenon(
            arguments: ["undo", "--all-keys", "--commit", commit, "--yes"] + more)
    }

    @Test func `the drill undoes two mistakes beside transfers`() async throws {
        let result = try await Binary.run([
            "drill", "run", "undo", "--serve-option", "allow-volatile",
        ])
        #expect(result.output.contains("PASSED"), "\(result)")
    }

    @Test func `an undo keeps the indexes of a table right, and returns messages to their workers`()
        async throws
    {
        try await TestCluster.with(nodes: 1, options: [Patience.retention]) { cluster in
            try await put(user: 1, mail: "a", cluster)
            let change = try await put(user: 1, mail: "b", cluster)
            #expect(try await undo(change, cluster).exitCode == 0)
            #expect(try await users(with: "a", cluster) == ["1"])
            #expect(try await users(with: "b", cluster) == [])

            // The entry outlives its record, so another record may take it.
            let records = try version(
                in: await cluster.succeed("delete", "--tuples", "--prefix", #"["user",0]"#))
            try await put(user: 2, mail: "a", cluster)
            let refused = try await undo(records, cluster, "--partly", records)
            #expect(refused.exitCode == 1 && refused.output.contains("indexes"), "\(refused)")

            let enqueue = #""op":"txn","then":[{"op":"enqueue","queue":"q","message":"7"}]"#
            try await ask(enqueue, cluster)
            let all = try version(
                in: await cluster.succeed("delete", "--tuples", "--prefix", #"["q"]"#))
            try await ask(enqueue.replacing("7", with: "8"), cluster)
            let claim = try await ask(#""op":"claim","queue":"q""#, cluster)
            let next = try #require(claim.firstMatch(of: /"next":"([^"]+)"/)).1
            #expect(try await undo(all, cluster).exitCode == 0)
            let isFound = try await Eventually.holds {
                try await ask(#""op":"claim","queue":"q","after":"\#(next)""#, cluster)
                    .contains(#""message":"7""#)
            }
            #expect(isFound)
        }
    }

    @Test func `an undo is audited, and needs a second person under the rule`() async throws {
        try await TestCluster.with(nodes: 1, options: [Patience.retention]) { cluster in
            try await cluster.succeed("put", "a", "good")
            let mistake = try version(in: await cluster.succeed("put", "a", "wrong"))
            let unix = try await cluster.failure(
                "undo", "--all-keys", "--since", "1900000000", "--dry-run")
            #expect(unix.contains("must be a version"))
            let bob = try await cluster.client("bob", roles: "auditor")
            try await cluster.succeed("approval", "on", "admin", "bob")
            let dry = try await undo(mistake, cluster, "--dry-run")
            #expect(dry.exitCode == 1 && dry.output.contains("to undo"), "\(dry)")
            #expect(try await undo(mistake, cluster).errors.contains("approval give undo default"))
            #expect(try await cluster.succeed("get", "a") == "wrong\n")
            try await bob.succeed("approval", "give", "undo", "default")
            #expect(try await undo(mistake, cluster, "--json").output.contains(#""undone":1"#))
            #expect(try await cluster.succeed("get", "a") == "good\n")
            #expect(try await cluster.comesToShow("versions \(mistake) to", "audit", "list"))
        }
    }

    @Test func `a late backup is a finding, and a waiting agent takes over`() async throws {
        let backup = NSTemporaryDirectory() + "tenon-backup-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: backup) }
        try await TestCluster.with(nodes: 1) { cluster in
            func agent() throws -> RunningProcess {
                try RunningProcess(
                    ["backup", "run", "--to", backup, "--rpo", "5s"],
                    environment: cluster.environment)
            }
            let first = try agent()
            defer { first.kill() }
            try #require(try await cluster.comesToShow("(all)", "backup", "list", "--from", backup))
            // On one host, the newer agent makes the rounds.
            let second = try agent()
            defer { second.kill() }
            try #require(await first.comesToSay("this one waits"))
            second.kill()
            #expect(await first.comesToSay("taking over"))
            let written = try version(in: await cluster.succeed("put", "a", "1"))
            let restore = ["restore", "--from", backup, "--at", written, "--dry-run", "--keyspace"]
            let isCopied = try await Eventually.holds {
                try await cluster.tenon(arguments: restore + ["default", "--into", "b"]).exitCode
                    == 0
            }
            #expect(isCopied)
            first.kill()
            #expect(try await cluster.comesToShow("misses its RPO of 5s", "status"))
        }
    }
}
