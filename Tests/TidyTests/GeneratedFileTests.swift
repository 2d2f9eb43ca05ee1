import Foundation
import Testing

@Suite("Generated files")
struct GeneratedFileTests {
    @Test("The Swift code of the documents is compiled as it stands there")
    func documentedCode() throws {
        let tree = SourceTree.current
        let code = DocumentedCode(in: tree)
        if ProcessInfo.processInfo.environment["TENON_WRITE"] != nil {
            try code.text.write(
                to: tree.root.appending(path: DocumentedCode.path), atomically: true,
                encoding: .utf8)
        }
        #expect(
            tree.text(of: DocumentedCode.path) == code.text,
            "write it again: TENON_WRITE=1 swift test --filter GeneratedFileTests")
    }

    @Test func `the tests of the traits repeat the documents' code that needs a trait`() throws {
        let tests = try #require(
            SourceTree.current.text(of: "Tests/TenonClientTests/TraitTests.swift"))
        let code = DocumentedCode(in: .current).traitLines.joined().filter { !$0.isWhitespace }
        #expect(!code.isEmpty && tests.filter { !$0.isWhitespace }.contains(code))
    }
}
