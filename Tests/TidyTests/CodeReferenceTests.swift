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

    @Test("The table of modules shows the imports that the tests allow")
    func modules() throws {
        let text = try #require(tree.text(of: "Docs/Concepts/Architecture.md"))
        var shown: [String: Set<String>] = [:]
        for row in text.matches(of: /(?m)^\| (`[^|]+) \| [^|]+ \| ([^|]+) \|$/) {
            let imports = row.2.split(separator: ", ").filter { $0 != "–" }.map {
                $0.starts(with: /C[A-Z]/) ? String($0) : "Tenon\($0)"
            }
            for module in row.1.matches(of: /`([^`]+)`/) { shown[String(module.1)] = Set(imports) }
        }
        #expect(shown == HouseTable.all.mapValues(\.targets))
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
        let whole = SourceFile(path: "Sources/M/F.swift", text: "struct B { func step() {} }")
        let part = SourceFile(path: "Sources/M/F.swift", text: "struct B { var steps = 0 }")
        #expect(references[0].isValid(in: [whole]))
        #expect(!references[0].isValid(in: [part]))
        #expect(!references[1].isValid(in: [whole]))
    }
}

/// Declarations that a document names, and the file or folder that has them.
private struct CodeReference: Equatable {
    var names: [String]
    /// The path below Sources.
    var path: String

    /// The references of the form `Type.member` (`Module/File.swift`).
    static func all(in text: String) -> [CodeReference] {
        text.matches(of: /((?:`[\w.():]+`(?:,| and)?\s)+)\(`((?:Tenon|M)\w*[\/\w+.]*)`\)/).map {
            CodeReference(
                names: $0.1.matches(of: /`([^`]+)`/).map { String($0.1) }, path: String($0.2))
        }
    }

    func isValid(in files: [SourceFile]) -> Bool {
        let candidates = files.filter {
            $0.path == "Sources/\(path)" || $0.path.hasPrefix("Sources/\(path)/")
        }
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
