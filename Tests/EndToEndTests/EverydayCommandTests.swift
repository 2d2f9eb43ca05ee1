import Foundation
import TenonClient
import TenonTestTraits
import Testing

@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct EverydayCommandTests {
    @Test func `commands find only the user's own local cluster`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let home = cluster.folder + "/home"
            func run(_ arguments: String) async -> String {
                await Binary.shell(
                    "cd '\(home)' && env -u TENON_ENDPOINTS -u TENON_CERTS '\(Binary.path)' "
                        + "\(arguments) --timeout \(Patience.seconds)s")
            }
            _ = await Binary.shell("mkdir '\(home)'")
            #expect(await run("put a 1 --endpoints \(cluster.endpoints)").hasPrefix("version"))
            #expect(await run("get a").contains("No cluster is named"))
            _ = await Binary.shell("ln -s .. '\(home)/.tenon'")
            #expect(await run("get a") == "1\n")
            let unnamed = await Binary.shell(
                "cd '\(home)' && TENON_ENDPOINTS= '\(Binary.path)' get a")
            #expect(unnamed.contains("no endpoint given"))

            // The search opens no connection.
            let own = try Endpoint(cluster.endpoints)
            let byName = try Endpoint("localhost:\(own.port)")
            let remote = try Endpoint("127.example:\(own.port)")
            #expect(OwnCluster.find(at: [byName])?.path != nil)
            #expect(OwnCluster.find(at: [own, remote])?.path == nil)

            _ = await Binary.shell("chmod 777 '\(cluster.folder)'")
            #expect(await run("get a").contains("No cluster is named"))
            #expect(OwnCluster.find(at: [own])?.path == nil)
            // As in release 0.2.0-dev, named endpoints still get the certificates in ./.tenon.
            #expect(await run("get a --endpoints \(cluster.endpoints)") == "1\n")
            _ = await Binary.shell("chmod 700 '\(cluster.folder)'")
            // Only root can give a folder away.
            if await Binary.shell("chown 65533 '\(cluster.folder)'").isEmpty {
                #expect(await run("get a").contains("No cluster is named"))
                _ = await Binary.shell("chown $UID '\(cluster.folder)'")
            }
            try await cluster.cluster("stop")
            #expect(await run("get a").contains("is stopped"))
        }
    }

    @Test func `add, count, list and delete by prefix`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            #expect(try await cluster.succeed("add", "n", "50") == "50\n")
            #expect(try await cluster.succeed("add", "n", "-80", "--min", "-30") == "-30\n")
            #expect(try await cluster.tenon("add", "n", "-1", "--min", "-30").exitCode == 1)
            #expect(try await cluster.tenon("add", "n", "1", "--typo").exitCode == 64)
            _ = try await cluster.tenon(
                "import", "-", input: (0..<1_200).map { "k\($0),1\n" }.joined())
            try await cluster.succeed("tablet", "split", "default", "--at", "k5")
            #expect(try await cluster.succeed("scan", "--count") == "1201\n")
            #expect(try await cluster.succeed("scan", "--count", "--limit", "7") == "7\n")
            for wrong in [[""], ["k", "n"], ["k", "--if-absent"]] {
                #expect(
                    try await cluster.tenon(arguments: ["delete", "--prefix"] + wrong).exitCode
                        == 64)
            }
            try await cluster.succeed("delete", "--prefix", "k")
            #expect(try await cluster.succeed("scan", "--keys-only") == "n\n")
            // A page ends with its tablet, and the first tablet is empty.
            let page = try await cluster.succeed("scan", "--from", "k5", "--keys-only", "--json")
            #expect(page.contains(#""key":"n""#) && !page.contains("value"))
        }
    }

    @Test func `each command takes a tuple as its key`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let (key, prefix) = (#"["sum","sh",7]"#, #"["sum","sh"]"#)
            try await cluster.succeed("put", "--tuples", key, "100")
            try await cluster.succeed("put", "--tuples", #"["sum","shx"]"#, "1")
            #expect(try await cluster.succeed("add", "--tuples", key, "-1") == "99\n")
            #expect(try await cluster.succeed("get", "--tuples", key) == "99\n")
            #expect(try await cluster.succeed("history", "--tuples", key).contains("put\t100\n"))
            #expect(
                try await cluster.succeed("scan", "--tuples", "--prefix", prefix) == "\(key)\t99\n")
            let exported = try await cluster.succeed("export", "--tuples", "--prefix", prefix)
            #expect(exported.contains(#""value":"99""#) && !exported.contains("shx"))
            #expect(try await cluster.failure("export", "--prefix", prefix).contains("--no-tuples"))
            #expect(try await cluster.tenon("get", "--no-tuples", key).exitCode == 1)

            try await cluster.succeed("tablet", "split", "default", "--tuples", "--at", prefix)
            let border = #""from":"\u0002sum\u0000\u0002sh\u0000""#
            #expect(try await cluster.succeed("tablet", "list", "--json").contains(border))
            #expect(try await cluster.tenon("delete", "--tuples", "--prefix", "[]").exitCode == 64)
            try await cluster.succeed("delete", "--tuples", "--prefix", prefix)
            #expect(try await cluster.succeed("scan", "--count") == "1\n")
        }
    }

    @Test func `an export takes a time, and never drops TTLs unasked`() async throws {
        try await TestCluster.with(nodes: 1, options: ["retention=1h"]) { cluster in
            try await cluster.succeed("put", "a", "old", "--ttl", "2h")
            try await cluster.succeed(
                "access", "role", "create", "r", "--allow", "default read,scan")
            let reader = try await cluster.client("reader", roles: "r")
            #expect(try await reader.failure("export").contains("--no-ttl"))
            #expect(try await reader.succeed("export", "--no-ttl").contains("old"))

            let version = try await cluster.succeed("put", "a", "new").filter(\.isNumber)
            let milliseconds = try #require(UInt64(version)) >> 16 - 1
            let time = Date(timeIntervalSince1970: Double(milliseconds) / 1_000)
                .formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
            #expect(try await cluster.succeed("export", "--at", time).contains(#""value":"old""#))
            #expect(try await cluster.succeed("get", "a", "--at", time) == "old\n")
        }
    }

    @Test func `an export keeps the lifetimes of its version, in each tablet`() async throws {
        try await TestCluster.with(options: ["retention=1h"]) { cluster in
            for key in ["a", "b", "z"] {
                try await cluster.succeed("put", key, "1", "--expires-in", "2h")
            }
            try await cluster.succeed("tablet", "split", "default", "--at", "m")
            let version = try await cluster.succeed("put", "b", "2").filter(\.isNumber)
            for format in ["csv", "tsv", "ndjson", "json"] {
                let file = try await cluster.succeed("export", "--format", format, "--at", version)
                for key in ["a", "z"] { try await cluster.succeed("delete", key) }
                #expect(try await cluster.tenon("import", "-", input: file).exitCode == 0)
                for key in ["a", "b", "z"] {
                    let note = try await cluster.tenon("get", key, "--lifetime").errors
                    let left = Int(note.filter(\.isNumber)) ?? 0
                    #expect(
                        (3_600_000...7_800_000).contains(left) == (key != "b"), "\(format) \(note)")
                }
            }
            let expired = "c\t1\texpiresAt=2001-01-01T00:00:00Z\n"
            #expect(try await cluster.tenon("import", "-", input: expired).exitCode == 2)
            let skipping = try await cluster.tenon(
                "import", "-", "--accept", "expired", input: expired)
            #expect(skipping.exitCode == 0 && skipping.errors.contains("skipped 1"))
            try await cluster.cluster("kill", "n1")
            #expect(try await cluster.succeed("export").contains("expiresAt"))
            let plain = try await cluster.succeed("export", "--format", "tsv", "--no-lifetimes")
            #expect(plain == "a\t1\nb\t2\nz\t1\n")
        }
    }
}
