import Foundation
import Glibc
import TenonTestTraits
import Testing

/// Stored text can neither control an operator's terminal nor forge a line on it.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct TerminalTests {
    private static let hostile = "x\u{1B}[2K\r\u{7F}\u{9B}\u{202E}\nFORGED"
    /// The same for fields that refuse white space.
    private static let word = "x\u{1B}[2K\u{7F}\u{9B}\u{202E}FORGED"

    /// Returns both outputs of a command on a pseudo-terminal.
    private func screen(
        _ arguments: [String], _ environment: [String: String], input: String = "/dev/null"
    ) async throws
        -> String
    {
        let process = Process()
        process.executableURL = URL(filePath: Binary.path)
        process.arguments = Patience.added(to: arguments)
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        let screen = try Binary.startAlone {
            var (screen, line): (Int32, Int32) = (0, 0)
            guard unsafe openpty(&screen, &line, nil, nil, nil) == 0 else { throw POSIXError(.EIO) }
            defer { close(line) }
            process.standardInput = try FileHandle(forReadingFrom: URL(filePath: input))
            process.standardOutput = FileHandle(fileDescriptor: line)
            process.standardError = FileHandle(fileDescriptor: line)
            try process.run()
            return screen
        }
        return await Blocking.run {
            var (shown, piece) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
            while case let count = unsafe read(screen, &piece, 4_096), count > 0 {
                shown += piece.prefix(count)
            }
            close(screen)
            process.waitUntilExit()
            return String(decoding: shown, as: UTF8.self)
        }
    }

    /// Whether a screen has no forged line, and nothing that a terminal would obey.
    private static func isHarmless(_ screen: String) -> Bool {
        // A line of progress erases the previous one.
        let shown = screen.replacingOccurrences(of: "\r\u{1B}[K", with: "")
            .replacingOccurrences(of: "\r\n", with: "\n")
            .replacingOccurrences(of: "\r\n", with: "\n")
        let raw = shown.unicodeScalars.filter {
            [.control, .format].contains($0.properties.generalCategory) && $0 != "\n" && $0 != "\t"
        }
        return raw.isEmpty && !shown.contains("\nFORGED")
    }

    /// Expects that a command shows the text, and harmlessly.
    private func expectEscaped(
        _ arguments: [String], _ environment: [String: String], input: String = "/dev/null"
    ) async throws {
        let shown = try await screen(arguments, environment, input: input)
        let comment: Comment = "\(arguments): \(shown.debugDescription)"
        #expect(Self.isHarmless(shown), comment)
        #expect(shown.contains("FORGED"), comment)
    }

    /// Expects that a command shows `words`, and nothing harmful.
    private func expectHarmless(
        _ arguments: [String], _ environment: [String: String], showing words: String...,
        input: String = "/dev/null"
    ) async throws {
        let shown = try await screen(arguments, environment, input: input)
        #expect(
            Self.isHarmless(shown) && words.allSatisfy(shown.contains),
            "\(arguments): \(shown.debugDescription)")
    }

    /// Expects escaped text of commands that change nothing, as text and as JSON.
    private func expectEscaped(withJSON commands: [[String]], _ environment: [String: String])
        async throws
    {
        for arguments in commands {
            async let json: Void = expectEscaped(arguments + ["--json"], environment)
            try await expectEscaped(arguments, environment)
            try await json
        }
    }

    /// Expects this of each command, in their order.
    private func expectEscaped(each commands: [[String]], _ environment: [String: String])
        async throws
    {
        for arguments in commands { try await expectEscaped(arguments, environment) }
    }

    @Test func `commands escape stored text on a terminal, and not in a pipe`() async throws {
        let folder = NSTemporaryDirectory() + "tenon-e2e-\(UUID().uuidString)"
        let files = folder + "/" + Self.hostile
        try FileManager.default.createDirectory(atPath: files, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try Data(1...32).base64EncodedData().write(to: URL(filePath: folder + "/master"))
        let options = [
            "locality=city=\(Self.word),dc=\(Self.word)", "master-key=file:\(folder)/master",
            Patience.retention,
        ]
        try await TestCluster.with(nodes: 1, options: options) { cluster in
            try await cluster.succeed("key", "enable")
            try await checkKeysAndValues(cluster, files)
            try await checkPlaces(cluster, files)
            try await checkAccess(cluster, files)
            try await checkBackups(cluster, files)
            try await checkRefusals(cluster)
            try await checkRecovery(cluster, files)
            try await checkBenchmarks(cluster, files)
        }
    }

    @Test func `a drill, a start and a recovery escape the folder of their cluster`() async throws {
        try await TestCluster.with(folderSuffix: Self.hostile) { cluster in
            try await checkDrill(cluster)
            let (folder, environment) = (["--dir", cluster.folder], cluster.environment)
            try await cluster.cluster("stop")
            try await expectEscaped(["cluster", "status"] + folder, environment)
            try await expectHarmless(
                ["cluster", "start"] + folder, environment, showing: "3 nodes serve", "FORGED")
            let directory = cluster.data(of: "n2") + "/directory"
            try #require(
                await Eventually.holds { FileManager.default.fileExists(atPath: directory) })
            try await cluster.cluster("stop")
            try await checkWholeRecovery(cluster)
        }
    }

    /// The commands of a drill, their output, and the files of its report.
    private func checkDrill(_ cluster: TestCluster) async throws {
        func sending(_ signal: String) -> String {
            "echo '\(Self.hostile)'; read pid rest < '\(cluster.folder)/n2/pid'; kill -\(signal) $pid"
        }
        try await cluster.awaitReadiness(for: ["drill", "run", "custom", "--lose", "node=n2"])
        // The verdict depends on the machine's speed.
        try await expectHarmless(
            [
                "drill", "run", "custom", "--lose", "node=n2", "--seconds", "1", "--fault",
                sending("STOP"), "--heal", sending("CONT"), "--report", cluster.folder + "/drill",
            ], cluster.environment, showing: "lost nodes: n2", "--heal has succeeded", "FORGED")
    }

    /// The folders and files in each step of a recovery from the stopped node n2.
    private func checkWholeRecovery(_ cluster: TestCluster) async throws {
        let (report, plan, typed) = (
            cluster.folder + "/report", cluster.folder + "/plan", cluster.folder + "/typed"
        )
        let (data, lost) = (["--data", cluster.data(of: "n2")], ["--lost", "n1,n3"])
        let environment = cluster.environment
        try await expectEscaped(
            each: [
                ["recover", "inspect", "--json"] + data,
                ["recover", "inspect", "--out", report] + data,
                ["recover", "plan", report, "--out", plan] + lost,
            ], environment)
        for step in [
            ["--dir", cluster.folder] + lost, ["approve", plan, "--certs", cluster.certificates],
        ] {
            try await expectHarmless(["recover"] + step, environment, showing: "survivors: n2")
        }
        struct Plan: Decodable { let confirmation: String }
        let stored = try Data(contentsOf: URL(filePath: plan))
        try save(try JSONDecoder().decode(Plan.self, from: stored).confirmation + "\n", as: typed)
        try await expectHarmless(
            ["recover", "apply", plan] + data, environment, showing: "FORGED/n2/data: applied",
            input: typed)
    }

    /// The keyspace, the prefix and the folders of a benchmark.
    private func checkBenchmarks(_ cluster: TestCluster, _ files: String) async throws {
        let (text, environment) = (Self.hostile, cluster.environment)
        let bench = ["bench", "--workload", "put", "--clients", "1", "--keys", "1"]
        try await expectHarmless(
            bench + ["--seconds", "0.1", "--key-prefix", text, "--probe", files], environment,
            showing: "p99")
        try await expectEscaped(
            each: [
                bench + ["--keyspace", text], bench + ["--probe", files + "/absent"],
                bench + ["--local", "1", "--allow-volatile", "--dir", files + "/proof"],
            ], environment)
    }

    /// Keys, values, borders of tablets, and the names of imported files and columns.
    private func checkKeysAndValues(_ cluster: TestCluster, _ files: String) async throws {
        let (text, environment) = (Self.hostile, cluster.environment)
        let before = String(try await cluster.succeed("put", "a", "1").filter(\.isNumber))
        try await cluster.succeed("audit", "mode", "default", "strict")
        try await cluster.succeed("keyspace", "signatures", "default", "on")
        try await cluster.succeed("put", text, text)
        #expect(try await cluster.succeed("get", text) == text + "\n")
        try save(try await cluster.succeed("export"), as: files + "/rows.ndjson")
        try save(try await cluster.succeed("proof", "default", text), as: files + "/proof")
        try save("\"\(text)\",b\n1,2\n", as: files + "/rows.csv")
        try await expectEscaped(["tablet", "split", "default", "--at", "y" + text], environment)
        try await expectEscaped(
            withJSON: [
                ["get", text], ["history", text], ["scan", "--prefix", "x"], ["tablet", "list"],
                ["keyspace", "describe", "default"], ["watch", "--after", before, "--limit", "1"],
                ["proof", "verify", files + "/proof", "--authorities", authorities(of: cluster)],
            ], environment)
        try await expectEscaped(
            each: ["ndjson", "json", "csv", "tsv"].map { ["export", "--format", $0] } + [
                ["scan", "--prefix", "x", "--keys-only"], ["proof", "default", text],
                ["put", text, "1", "--if-absent", "--json"],
                ["import", files + "/rows.ndjson", "--dry-run"],
                ["import", files + "/rows.csv", "--key", "b", "--dry-run"],
                ["import", files + "/rows.csv", "--key", "absent", "--dry-run"],
                ["tablet", "split", "default", "--at", "z" + text, "--json"],
                ["tablet", "merge", "default", "--at", "z" + text],
            ], environment)
        let request = #"{"op":"scan","prefix":"x","timeoutMs":\#(Patience.seconds * 1_000)}"#
        try save(request + "\n", as: files + "/requests")
        try await expectEscaped(["pipe"], environment, input: files + "/requests")
    }

    /// Localities, homes, the cities of a policy, and the commands of a drill.
    private func checkPlaces(_ cluster: TestCluster, _ files: String) async throws {
        let (text, city) = (Self.hostile, Self.word)
        try await cluster.succeed(
            "keyspace", "create", "homes", "--replicas", "1", "--home", "\(text)=\(city)",
            "--only-in", city)
        let nodes = [["name": text, "city": city, "dc": city]]
        try JSONEncoder().encode(["nodes": nodes]).write(to: URL(filePath: files + "/topology"))
        try await expectEscaped(
            withJSON: [
                ["node", "list"], ["keyspace", "describe", "homes"], ["explain", "homes"],
                ["topology", "check"], ["explain", "--topology", files + "/topology"],
            ], cluster.environment)
        try await expectEscaped(
            each: [
                ["status", "--json"], ["keyspace", "list", "--json"],
                ["site", "drain", city, "--dry-run"], ["site", "undrain", city],
                ["site", "remove", city, "--dry-run"],
                ["keyspace", "alter", "homes", "--then", text],
                [
                    "drill", "run", "custom", "--lose", "city=" + city, "--fault", text, "--heal",
                    text, "--dry-run",
                ],
            ], cluster.environment)
    }

    /// Rules, purposes, reasons, and the files of certificates and reports.
    private func checkAccess(_ cluster: TestCluster, _ files: String) async throws {
        let (text, environment) = (Self.hostile, cluster.environment)
        try await cluster.succeed(
            "access", "role", "create", "clerk", "--allow", "default: read", "--allow",
            "homes:\(Self.word) read", "--purpose", text)
        try await cluster.succeed("access", "grant", "carol", "clerk")
        _ = try await cluster.client("bob", roles: "auditor")
        try await cluster.succeed("approval", "on", "admin", "bob")
        try await cluster.succeed("approval", "break-glass", "--reason", "gone\u{9B}\u{202E}FORGED")
        #expect(try await cluster.comesToShow("gone", "audit", "list"))
        try save("{}", as: files + "/drill.json")
        try await expectEscaped(
            withJSON: [
                ["access", "list"], ["access", "show", "carol"], ["audit", "list"],
                ["access", "test", "carol", "read", "default", "a"],
                ["drill", "check", files + "/drill.json"],
            ], environment)
        try await expectEscaped(
            each: [
                ["cert", "ca", "--ca", files + "/ca"],
                ["cert", "node", "--ca", files + "/ca", "--cluster", "n1=127.0.0.1:1"],
                ["cert", "client", "carol", "--out", files + "/carol"],
                ["node", "invite", "n2", "--out", files + "/n2"],
                ["debug", "bundle", "--out", files + "/bundle.tar"],
            ], environment)
    }

    /// The locations of backups, which the cluster stores, and the files of keys.
    private func checkBackups(_ cluster: TestCluster, _ files: String) async throws {
        let (backup, key, proof) = (files + "/backup", files + "/key", files + "/destroyed")
        let environment = cluster.environment
        try await expectEscaped(
            each: [
                ["key", "recovery", "create", "--out", key],
                ["key", "export", "--out", files + "/keys", "--dry-run"],
                ["key", "export", "--out", files + "/keys"],
            ], environment)
        try await cluster.succeed("backup", "run", "--to", backup, "--once")
        try await expectEscaped(
            each: [
                ["report", "--output", files + "/report.html"], ["report", "--json"],
                ["keyspace", "destroy", "homes", "--yes", "--out", proof],
                ["purge", "certify", "homes", "--out", proof + "2", "--json"],
                ["backup", "list", "--from", backup + "/absent"],
                ["restore", "--from", backup + "/absent", "--dry-run"],
            ], environment)
        try await expectEscaped(
            withJSON: [
                ["key", "recovery", "show"], ["backup", "audit", "--from", backup, "--keys", key],
                ["purge", "verify", proof, "--data", backup],
            ], environment)
    }

    /// Refusals, which can repeat the text, and the lists that could keep a refused text.
    private func checkRefusals(_ cluster: TestCluster) async throws {
        let text = Self.hostile
        let commands = [
            ["add", text, "1"], ["delete", text, "--if-value", "1"],
            ["lock", text, "--wait", "0", "--", "true"], ["get", "a", "--" + text],
            ["get", "a", "--keyspace", text],
            ["keyspace", "create", text], ["keyspace", "describe", text],
            ["keyspace", "hold", "default", text], ["node", "drain", text],
            ["site", "drain", text], ["backup", "end", text], ["cert", "client", text],
            ["cert", "client", "dave", "--host", text], ["cert", "revoke", text],
            ["access", "role", "create", text, "--allow", "default: read"],
            ["access", "grant", text, "clerk"], ["access", "token", "create", text],
            ["access", "test", text, "read", text], ["approval", "on", "admin", text],
            ["approval", "give", "backup", text], ["approval", "withdraw", "backup", text],
        ]
        for arguments in commands {
            let shown = try await screen(arguments, cluster.environment)
            #expect(Self.isHarmless(shown) && !shown.isEmpty, "\(shown.debugDescription)")
        }
        for arguments in [
            ["events"], ["slow"], ["status"], ["approval", "list"], ["audit", "list"],
        ] {
            let shown = try await screen(arguments, cluster.environment)
            #expect(Self.isHarmless(shown) && !shown.isEmpty, "\(shown.debugDescription)")
        }
    }

    /// The refusal of the folders and files of a recovery.
    private func checkRecovery(_ cluster: TestCluster, _ files: String)
        async throws
    {
        try await expectEscaped(
            each: [
                ["recover", "inspect", "--data", files],
                ["recover", "plan", files + "/proof", "--lost", "n2"],
                ["recover", "apply", files + "/proof", "--data", files],
                ["recover", "approve", files + "/proof", "--certs", cluster.certificates],
            ], cluster.environment)
    }

    private func save(_ text: String, as path: String) throws {
        try text.write(toFile: path, atomically: false, encoding: .utf8)
    }

    private func authorities(of cluster: TestCluster) -> String { cluster.certificates + "/ca.pem" }

    @Test func `a new node refuses a name that is not one visible word`() async throws {
        for name in ["a b", "a\nb", "a\u{1B}b"] {
            let data = NSTemporaryDirectory() + "tenon-e2e-\(UUID().uuidString)"
            let result = try await Binary.run([
                "serve", "--insecure", "--name", name, "--data", data, "--listen", "127.0.0.1:1",
                "--cluster", "\(name)=127.0.0.1:1",
            ])
            #expect(result.exitCode == 64 && result.errors.contains("choose a name like n1"))
            #expect(!FileManager.default.fileExists(atPath: data))
        }
    }
}
