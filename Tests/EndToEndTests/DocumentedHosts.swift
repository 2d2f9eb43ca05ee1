import Foundation
import Testing

/// A machine for the commands of a document, with a folder and a network namespace of its own.
///
/// So the commands can use the documented ports whatever else runs here. This needs root and `ip`.
final class DocumentedHosts {
    private let network = "tenon-\(UInt32.random(in: 0...UInt32.max))"
    private let folder = NSTemporaryDirectory() + "tenon-documents-\(UUID().uuidString)"
    private var lastExitCode: Int32 = 0
    /// The IDs that the document shows, with those of this run.
    private var identifiers: [String: String] = [:]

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
        let path = URL(filePath: Binary.path).deletingLastPathComponent().path
        try "export PATH=\(path):$PATH\n".write(
            toFile: folder + "/environment", atomically: true, encoding: .utf8)
    }

    private func stop() {
        // Whatever a session left running is in this namespace, and in no other.
        let left = Binary.output(of: ["ip", "netns", "pids", network]) ?? ""
        for process in left.split(separator: "\n").compactMap({ Int32($0) }) {
            kill(process, SIGKILL)
        }
        try? ip("netns", "delete", network)
        try? FileManager.default.removeItem(atPath: folder)
    }

    /// Runs a step, and returns its exit code and its output.
    func run(_ step: DocumentedSession.Step) async throws -> (exitCode: Int32, output: String) {
        let command = localized(step.command)
        let script = """
            (exit \(lastExitCode))
            \(command)
            status=$?; export -p > '\(folder)/environment'; exit $status
            """
        let file = self.folder + "/output"
        let process = try launch(script, output: file)
        await Blocking.run { process.waitUntilExit() }
        lastExitCode = process.terminationStatus
        let output = try String(contentsOfFile: file, encoding: .utf8)
        learnIdentifier(documented: step.output.joined(separator: "\n"), actual: output)
        return (lastExitCode, output.replacing(folder + "/", with: "/tmp/"))
    }

    private func launch(_ script: String, output path: String) throws -> Process {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = [
            "ip", "netns", "exec", network, "bash", "-c",
            "source '\(self.folder)/environment'; cd '\(folder)'; \(script)",
        ]
        _ = FileManager.default.createFile(atPath: path, contents: nil)
        let file = try #require(FileHandle(forWritingAtPath: path))
        process.standardOutput = file
        process.standardError = file
        process.standardInput = FileHandle.nullDevice
        try Binary.startAlone { try process.run() }
        return process
    }

    /// The command with this run's folders and IDs.
    private func localized(_ command: String) -> String {
        var command = command.replacing("/tmp/", with: folder + "/")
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
