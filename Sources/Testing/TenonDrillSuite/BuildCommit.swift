import Subprocess
import SystemPackage
import TenonCore
import TenonLocalCluster

/// The commit of the repository that contains this program.
enum BuildCommit {
    /// The longest output of git, in bytes.
    private static let outputBytesMax = 1 << 10

    /// For a program in a build folder, the current `HEAD`, which can be newer than the program.
    /// For an installed program, the name of its release, such as `v0.4.0`.
    static func current() async -> String {
        let release = "v\(Release.version)"
        guard let executable = try? ProcessLauncher.ownExecutable(), executable.contains("/.build")
        else { return release }
        let folder = FilePath(executable).removingLastComponent().string
        let git = try? await Subprocess.run(
            .name("git"), arguments: ["-C", folder, "rev-parse", "HEAD"],
            output: .string(limit: outputBytesMax))
        guard let git, git.terminationStatus.isSuccess else { return release }
        return String(git.standardOutput.prefix { !$0.isNewline })
    }
}
