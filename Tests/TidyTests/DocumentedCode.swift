import Foundation

/// The Swift code of the documents as one file, which is compiled with the tests.
///
/// Each block becomes a function that has a client and a keyspace, as the text around the block says.
/// A program with `@main` and a test become a type, whose functions nobody calls.
/// Blocks with a package description are left out. So are blocks that need a trait, which
/// `TraitTests.swift` repeats.
struct DocumentedCode {
    /// The generated file.
    static let path = "Tests/EndToEndTests/DocumentedCode.swift"

    private struct Block {
        var document: String
        var line: Int
        var lines: [String]

        var needsTrait: Bool {
            lines.contains { $0.contains(/^import (?:Tracing|ServiceLifecycle|Configuration)$/) }
        }
    }

    let text: String
    /// The lines of the blocks that need a trait, without their imports.
    let traitLines: [String]

    init(in tree: SourceTree) {
        let documents =
            ["README.md"] + tree.files(under: "Docs", suffix: ".md")
            + tree.files(under: "Sources/Client/TenonClient/TenonClient.docc", suffix: ".md")
        let all = documents.flatMap { document in
            Self.blocks(in: tree.text(of: document) ?? "", of: document)
        }
        let blocks = all.filter { !$0.needsTrait }
        traitLines = all.filter(\.needsTrait).flatMap(\.lines).filter { !$0.hasPrefix("import ") }
        text =
            """
            // swift-format-ignore-file
            // Generated from the documents by `TENON_WRITE=1 swift test --filter GeneratedFileTests`.
            import Foundation
            import TenonDrills
            import TenonMemory
            import Testing

            """ + blocks.enumerated().map(Self.declaration).joined()
    }

    private static func blocks(in text: String, of document: String) -> [Block] {
        var blocks: [Block] = []
        var isInBlock = false
        for (place, line) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated()
        {
            if line.hasPrefix("```") {
                isInBlock = !isInBlock && line == "```swift"
                if isInBlock {
                    blocks.append(Block(document: document, line: place + 2, lines: []))
                }
            } else if isInBlock {
                blocks[blocks.count - 1].lines.append(String(line))
            }
        }
        return blocks.filter { $0.lines.first?.hasPrefix("// swift-tools-version") == false }
    }

    private static func declaration(_ number: Int, _ block: Block) -> String {
        let isProgram = block.lines.contains { $0 == "@main" || $0.hasPrefix("@Test") }
        let name = "example\(number + 1)"
        let head =
            isProgram
            ? "enum Program\(number + 1) {"
            : "func \(name)(_ tenon: TenonClient, _ accounts: Keyspace) async throws {"
        let lines = block.lines.filter {
            !$0.hasPrefix("import ") && $0 != "@main" && !$0.hasPrefix("@Test")
        }
        .drop { $0.isEmpty }
        let body = lines.map { $0.isEmpty ? "" : "    " + $0 }
        return (["", "// \(block.document)", head] + body + ["}", ""]).joined(separator: "\n")
    }
}
