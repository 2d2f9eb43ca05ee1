import Foundation
import Glibc
import Testing

/// Stored text can neither control an operator's terminal nor forge a line on it.
@Suite(.serialized, .clusterSlot, .hangLimit, .enabled(if: Binary.isThere))
struct TerminalTests {
    private static let hostile = "x\u{1B}[2K\r\u{7F}\u{9B}\u{202E}\nFORGED"
    /// The same for fields that refuse white space.
    private static let word = "x\u{1B}[2K\u{7F}\u{9B}\u{202E}FORGED"

    /// Returns both outputs of a command on a pseudo-terminal.
    private func screen(_ arguments: [String], _ environment: [String: String]) async throws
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
            process.standardInput = FileHandle.nullDevice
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

    /// Expects that a command shows the text, but nothing that a terminal would obey.
    private func expectEscaped(_ arguments: [String], _ environment: [String: String] = [:])
        async throws
    {
        // A line of progress erases the previous one.
        let shown = try await screen(arguments, environment)
            .replacingOccurrences(of: "\r\u{1B}[K", with: "")
            .replacingOccurrences(of: "\r\n", with: "\n")
            .replacingOccurrences(of: "\r\n", with: "\n")
        let raw = shown.unicodeScalars.filter {
            [.control, .format].contains($0.properties.generalCategory) && $0 != "\n" && $0 != "\t"
        }
        let comment: Comment = "\(arguments): \(shown.debugDescription)"
        #expect(raw.isEmpty && !shown.contains("\nFORGED"), comment)
        #expect(shown.contains("FORGED"), comment)
    }

    @Test func `commands escape stored text on a terminal, and not in a pipe`() async throws {
        let (text, place) = (Self.hostile, "city=" + Self.word)
        try await TestCluster.with(nodes: 1, options: ["locality=" + place]) { cluster in
            let (backup, file) = (cluster.folder + "/" + text, cluster.folder + "/rows.ndjson")
            let first = try await cluster.succeed("put", "a", "1")
            let before = String(first.filter(\.isNumber))
            try await cluster.succeed("put", text, text)
            try await cluster.succeed("tablet", "split", "2", "--at", text)
            try await cluster.succeed(
                "access", "role", "create", "clerk", "--allow", "default: read", "--purpose", text)
            try await cluster.succeed("access", "grant", "carol", "clerk")
            try await cluster.succeed(
                "keyspace", "create", "homes", "--replicas", "1", "--home", "\(text)=\(Self.word)")
            try await cluster.succeed("backup", "run", "--to", backup, "--once")
            try await cluster.succeed("export").write(
                toFile: file, atomically: false, encoding: .utf8)
            #expect(try await cluster.succeed("get", text) == text + "\n")

            let withJSON = [
                ["get", text], ["history", text], ["scan", "--prefix", "x"], ["tablet", "list"],
                ["node", "list"],
                ["keyspace", "describe", "default"], ["keyspace", "describe", "homes"],
                ["explain", "homes"], ["access", "list"], ["access", "show", "carol"],
                ["access", "test", "carol", "read", "default", "a"],
                ["watch", "--after", before, "--limit", "1"],
            ]
            let others = [
                ["export"], ["export", "--format", "csv"], ["export", "--format", "tsv"],
                ["import", file, "--dry-run"], ["audit", "list"], ["keyspace", "describe", text],
                ["backup", "list", "--from", backup + "/absent"], ["get", "a", "--" + text],
            ]
            for arguments in withJSON + withJSON.map({ $0 + ["--json"] }) + others {
                try await expectEscaped(arguments, cluster.environment)
            }
        }
    }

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
