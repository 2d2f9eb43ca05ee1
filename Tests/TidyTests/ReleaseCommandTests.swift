import Foundation
import Testing

@Suite struct ReleaseCommandTests {
    private let tree = SourceTree.current

    /// Returns the command with which `deploy/package` builds `tenon`. The functions that would
    /// install and build are replaced by ones that only print.
    private func commandOfScripts() throws -> String {
        let script = """
            root=.
            source deploy/lib/common.bash
            require_build_tools() { :; }
            swift() { :; }
            build() { echo swift build "${@:2}"; }
            build_release
            """
        let process = Process()
        process.executableURL = URL(filePath: "/bin/bash")
        process.arguments = ["-c", script]
        process.currentDirectoryURL = tree.root
        process.environment = ["PATH": "/usr/bin:/bin", "TENON_DEBUG_INFO": "1"]
        let output = Pipe()
        process.standardOutput = output
        try process.run()
        let bytes = output.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        return String(decoding: bytes, as: UTF8.self).replacing(" --package-path .", with: "")
    }

    @Test(arguments: ["Docs/Guides/Install.md", "deploy/try"])
    func `users are told the command that builds the packaged program`(path: String) throws {
        let text = try #require(tree.text(of: path))
        let commands = text.matches(of: /swift build -c release.*\n/).map { String($0.output) }
        #expect(commands == [try commandOfScripts()])
    }
}
