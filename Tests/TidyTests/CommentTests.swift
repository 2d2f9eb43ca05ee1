import Foundation
import Testing

@Suite("Comments")
struct CommentTests {
    /// The page states the module's purpose before a reader opens the first type.
    @Test("Each module has a page")
    func pages() {
        let headings = ["## Purpose", "## Invariants", "## Where to read first"]
        for module in Layer.ofModule.keys where module.hasPrefix("Tenon") {
            let hasPage = SourceTree.sources.contains { file in
                file.module == module
                    && headings.allSatisfy { heading in
                        file.lines.prefix(100).contains { $0.contains(heading) }
                    }
            }
            if !hasPage { Issue.record("\(module) has no page \(module).swift") }
        }
    }
}
