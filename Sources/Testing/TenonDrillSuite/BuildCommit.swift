import Foundation
import TenonCore
import TenonLocalCluster

/// The commit of the repository that contains this program.
enum BuildCommit {
    /// For a program in a build folder, the current `HEAD`, which can be newer than the program.
    /// For an installed program, the name of its release, such as `v0.4.0`.
    static var current: String {
        let release = "v\(Release.version)"
        guard let executable = try? ProcessLauncher.ownExecutable(), executable.contains("/.build")
        else { return release }
        let git = Process()
        git.executableURL = URL(filePath: "/usr/bin/env")
        let folder = URL(filePath: executable).deletingLastPathComponent().path
        git.arguments = ["git", "-C", folder, "rev-parse", "HEAD"]
        let output = Pipe()
        git.standardOutput = output
        git.standardError = FileHandle.nullDevice
        guard (try? git.run()) != nil else { return release }
        let text = String(
            decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        git.waitUntilExit()
        let commit = text.trimmingCharacters(in: .whitespacesAndNewlines)
        return git.terminationStatus == 0 && !commit.isEmpty ? commit : release
    }
}
