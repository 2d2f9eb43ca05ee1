import Foundation
import Testing

/// Documents name files and declarations of the source. These tests find names that moved.
@Suite("Code that documents name")
struct CodeReferenceTests {
    private let tree = SourceTree.current

    @Test("Each rule names declarations that exist in the named file or folder")
    func rules() throws {
        let text = try #require(tree.text(of: "Docs/Reference/Rules.md"))
        let references = CodeReference.all(in: text)
        #expect(references.count > 40, "only \(references.count) references were understood")
        for reference in references where !reference.isValid(in: SourceTree.sources) {
            Issue.record("Rules.md names \(reference.names) in \(reference.path)")
        }
    }

    @Test("The tables of modules show each module in its layer")
    func modules() throws {
        let text = try #require(tree.text(of: "Docs/Concepts/Architecture.md"))
        var shown: [String: Layer] = [:]
        for section in text.split(separator: "\n### ") {
            let layer = Layer(rawValue: String(section.prefix { $0 != "\n" }))
            for row in section.matches(of: /(?m)^\| (`[^|]+) \|/) {
                for module in row.1.matches(of: /`([^`]+)`/) { shown[String(module.1)] = layer }
            }
        }
        #expect(shown == Layer.ofModule)
    }

    @Test("A reference is found, and a name that the file lacks is reported")
    func referenceForms() {
        let text = "**Code:** `A.step` and `B` (`M/F.swift`), `C`,\n`D.run(_:)` (`M/Folder`)."
        let references = CodeReference.all(in: text)
        #expect(
            references == [
                CodeReference(names: ["A.step", "B"], path: "M/F.swift"),
                CodeReference(names: ["C", "D.run(_:)"], path: "M/Folder"),
            ])
        let whole = SourceFile(path: "Sources/L/M/F.swift", text: "struct B { func step() {} }")
        let part = SourceFile(path: "Sources/L/M/F.swift", text: "struct B { var steps = 0 }")
        #expect(references[0].isValid(in: [whole]))
        #expect(!references[0].isValid(in: [part]))
        #expect(!references[1].isValid(in: [whole]))
    }
}

/// Declarations that a document names, and the file or folder that has them.
private struct CodeReference: Equatable {
    var names: [String]
    /// The path, from the module's name on.
    var path: String

    /// The references of the form `Type.member` (`Module/File.swift`).
    static func all(in text: String) -> [CodeReference] {
        text.matches(of: /((?:`[\w.():]+`(?:,| and)?\s)+)\(`((?:Tenon|M)\w*[\/\w+.]*)`\)/).map {
            CodeReference(
                names: $0.1.matches(of: /`([^`]+)`/).map { String($0.1) }, path: String($0.2))
        }
    }

    func isValid(in files: [SourceFile]) -> Bool {
        let candidates = files.filter { ($0.path + "/").contains("/\(path)/") }
        return names.allSatisfy { name in
            let member = name.prefix { $0 != "(" }.split(separator: ".").last.map(String.init) ?? ""
            let declaration = /\b(?:func|var|let|struct|class|enum|case|actor|init)\s+(\w+)/
            return candidates.contains { file in
                file.code.contains { line in
                    line.contains(member)
                        && line.matches(of: declaration).contains { $0.1 == member }
                }
            }
        }
    }
}
