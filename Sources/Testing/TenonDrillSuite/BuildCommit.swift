import Foundation
import TenonLocalCluster

/// The commit of the repository that contains this program.
enum BuildCommit {
    /// The current `HEAD` of the repository, which can be newer than the program; `unknown` if the
    /// program is outside a repository.
    static var current: String {
        guard let executable = try? ProcessLauncher.ownExecutable() else { return "unknown" }
        let git = Process()
        git.executableURL = URL(filePath: "/usr/bin/env")
        let folder = URL(filePath: executable).deletingLastPathComponent().path
        git.arguments = ["git", "-C", folder, "rev-parse", "HEAD"]
        let output = Pipe()
        git.standardOutput = output
        git.standardError = FileHandle.nullDevice
        guard (try? git.run()) != nil else { return "unknown" }
        let text = String(
            decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        git.waitUntilExit()
        let commit = text.trimmingCharacters(in: .whitespacesAndNewlines)
        return git.terminationStatus == 0 && !commit.isEmpty ? commit : "unknown"
    }
}
