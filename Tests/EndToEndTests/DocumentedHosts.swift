import Foundation
import Testing

/// Machines for the commands of a document, each with a folder and a network namespace of its own.
///
/// A bridge on the reader's machine connects the hosts 10.0.0.1 to 10.0.0.4. So the commands can
/// use the documented ports whatever else runs here. This needs root and `ip`.
final class DocumentedHosts {
    private let network = "tenon-\(UInt32.random(in: 0...UInt32.max))"
    private let folder = NSTemporaryDirectory() + "tenon-documents-\(UUID().uuidString)"
    private var nodes: [String: Process] = [:]
    private var lastExitCode: Int32 = 0
    /// The IDs that the document shows, with those of this run.
    private var identifiers: [String: String] = [:]

    static var canRun: Bool { geteuid() == 0 }

    static func with(_ body: (DocumentedHosts) async throws -> Void) async throws {
        let hosts = DocumentedHosts()
        defer { hosts.stop() }
        try hosts.start()
        try await body(hosts)
    }

    private func start() throws {
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true)
        let root = URL(filePath: #filePath).deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent().path
        try FileManager.default.createSymbolicLink(
            atPath: folder + "/deploy", withDestinationPath: root + "/deploy")
        try ip("netns", "add", network)
        try ip("-n", network, "link", "set", "lo", "up")
        try ip("-n", network, "link", "add", "switch", "up", "type", "bridge")
        try ip("-n", network, "address", "add", "10.0.0.100/24", "dev", "switch")
        for host in DocumentedHosts.names { try connect(host) }
        let path = URL(filePath: Binary.path).deletingLastPathComponent().path
        try "export PATH=\(path):$PATH\n".write(
            toFile: folder + "/environment", atomically: true, encoding: .utf8)
    }

    private static let names = (1...4).map { "host\($0)" }

    private func connect(_ host: String) throws {
        let own = network + host
        try FileManager.default.createDirectory(
            atPath: dataFolder(of: host), withIntermediateDirectories: true)
        try ip("netns", "add", own)
        try ip(
            "-n", network, "link", "add", host, "type", "veth", "peer", "name", "eth0", "netns", own
        )
        try ip("-n", network, "link", "set", host, "master", "switch", "up")
        try ip("-n", own, "address", "add", "10.0.0.\(host.suffix(1))/24", "dev", "eth0")
        for device in ["lo", "eth0"] { try ip("-n", own, "link", "set", device, "up") }
    }

    private func stop() {
        // Whatever a session left running is in these namespaces, and in no other.
        for own in [network] + DocumentedHosts.names.map({ network + $0 }) {
            let left = Binary.output(of: ["ip", "netns", "pids", own]) ?? ""
            for process in left.split(separator: "\n").compactMap({ Int32($0) }) {
                kill(process, SIGKILL)
            }
            try? ip("netns", "delete", own)
        }
        try? FileManager.default.removeItem(atPath: folder)
    }

    /// Runs a step, and returns its exit code and its output.
    func run(_ step: DocumentedSession.Step) async throws -> (exitCode: Int32, output: String) {
        let command = localized(step.command, on: step.host)
        if step.command == "^C" {
            try #require(await knowEachOther(), "the nodes have not written down each other")
            let running = nodes.removeValue(forKey: step.host)
            let node = try #require(running)
            node.interrupt()
            await Blocking.run { node.waitUntilExit() }
            return (0, "")
        }
        if command.hasPrefix("tenon serve") {
            nodes[step.host] = try launch("exec \(command)", on: step.host, output: nil)
            return (0, "")
        }
        // A node that has just been launched may still read the environment, so `mv` replaces it.
        let script = """
            (exit \(lastExitCode))
            \(command)
            status=$?; export -p > '\(self.folder)/next'
            mv '\(self.folder)/next' '\(self.folder)/environment'; exit $status
            """
        let file = self.folder + "/output"
        let process = try launch(script, on: step.host, output: file)
        await Blocking.run { process.waitUntilExit() }
        lastExitCode = process.terminationStatus
        let output = try String(contentsOfFile: file, encoding: .utf8)
        learnIdentifier(documented: step.output.joined(separator: "\n"), actual: output)
        let documented = output.replacing(dataFolder(of: step.host), with: "/var/lib/tenon")
            .replacing(self.folder + "/", with: "/tmp/")
        return (lastExitCode, documented)
    }

    /// The last output of each node that has ended by itself.
    var endedNodes: String {
        nodes.filter { !$1.isRunning }.keys.sorted().map { host in
            let log = try? String(contentsOfFile: "\(folder)/\(host)/log", encoding: .utf8)
            return "the node of \(host) has ended: \(log?.suffix(1_000) ?? "")"
        }.joined(separator: "\n")
    }

    /// Waits until every running node has the names of all in its copy of the directory.
    ///
    /// A recovery takes the names of the lost nodes from this copy.
    private func knowEachOther() async -> Bool {
        let names = nodes.keys.map { Data($0.replacing("host", with: "n").utf8) }
        return await Eventually.holds {
            nodes.keys.allSatisfy { host in
                let path = dataFolder(of: host) + "/directory"
                let copy = FileManager.default.contents(atPath: path) ?? Data()
                return names.allSatisfy { copy.range(of: $0) != nil }
            }
        }
    }

    private func launch(_ script: String, on host: String, output: String?) throws -> Process {
        let folder = self.folder + "/" + host
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = [
            "ip", "netns", "exec", network + host, "bash", "-c",
            "source '\(self.folder)/environment'; cd '\(folder)'; \(script)",
        ]
        let path = output ?? folder + "/log"
        _ = FileManager.default.createFile(atPath: path, contents: nil)
        let file = try #require(FileHandle(forWritingAtPath: path))
        process.standardOutput = file
        process.standardError = file
        process.standardInput = FileHandle.nullDevice
        try process.run()
        return process
    }

    private func dataFolder(of host: String) -> String { "\(folder)/\(host)/data" }

    /// The command with this run's folders and IDs. The hosts share a disk, so `cp` stands for
    /// `scp`.
    private func localized(_ command: String, on host: String) -> String {
        var command = command.replacing("/tmp/", with: folder + "/")
            .replacing(/(host\d):\/var\/lib\/tenon/) { dataFolder(of: String($0.1)) }
            .replacing(/^scp\b/, with: "cp")
            .replacing("/var/lib/tenon", with: dataFolder(of: host))
        if let background = command.firstRange(of: " & ") {
            // `Process` waits until a socket of the shell is closed, so no child may keep it open.
            let close = #"for n in /proc/self/fd/*; do n=${n##*/}; ((n < 3)) || exec {n}>&-; done"#
            command =
                "(\(close); exec \(command[..<background.lowerBound]))"
                + command[background.lowerBound...]
        }
        for (documented, actual) in identifiers { command.replace(documented, with: actual) }
        return command
    }

    private func learnIdentifier(documented: String, actual: String) {
        let pattern = /\b[0-9a-f]{32}\b/
        guard let shown = documented.firstMatch(of: pattern),
            let own = actual.firstMatch(of: pattern)
        else { return }
        identifiers[String(shown.0)] = String(own.0)
    }

    private func ip(_ arguments: String...) throws {
        try #require(
            Binary.output(of: ["ip"] + arguments) != nil, "ip \(arguments.joined(separator: " "))")
    }
}
