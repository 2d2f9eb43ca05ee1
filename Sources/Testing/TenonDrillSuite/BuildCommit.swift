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
        let folder = URL(filePath: executable).deletingLastPathComponent().path
        let output = try? ProcessLauncher.output(
            of: "/usr/bin/env", arguments: ["git", "-C", folder, "rev-parse", "HEAD"],
            hidesErrors: true)
        return output?.split(separator: "\n").first.map(String.init) ?? release
    }
}
