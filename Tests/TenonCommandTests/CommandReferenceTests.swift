import Foundation
import Testing

@Suite("The reference of the commands")
struct CommandReferenceTests {
    @Test("The page has the help texts of this program", arguments: ["Commands", "Settings"])
    func isCurrent(page: String) throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent()
            .appending(path: "Docs/Reference/\(page).md")
        let reference = try CommandReference()
        let text = page == "Commands" ? reference.text : reference.settings
        if ProcessInfo.processInfo.environment["TENON_WRITE"] != nil {
            try text.write(to: file, atomically: true, encoding: .utf8)
        }
        #expect(
            try String(contentsOf: file, encoding: .utf8) == text,
            "write it again: TENON_WRITE=1 swift test --filter CommandReferenceTests")
    }
}
