import Testing

/// Classes share their state with all files of their module, so each part of it needs an owner.
@Suite("The state of classes")
struct ClassStateTests {
    /// A class with more stored properties is split into components with private state.
    private static let propertiesMax = 30

    @Test("No class has over 30 stored properties")
    func storedProperties() {
        for file in SourceTree.sources {
            for type in ClassState.all(in: file) where type.properties > Self.propertiesMax {
                Issue.record("\(file.path): \(type.name) has \(type.properties) stored properties")
            }
        }
    }

    @Test("Stored properties are counted, and nothing else")
    func countingRule() {
        let text = """
            final class A {
                static let limit = 1
                package private(set) var one: Int
                let two = [1, 2].map {
                    $0 + 1
                }
                lazy var three = 3
                var computed: Int { 1 }
                var alsoComputed: Int {
                    let local = 2
                    return local
                }
                func f() { var local = 1 }
            }
            struct B {
                var four = 4
            }
            """
        let found = ClassState.all(in: SourceFile(path: "a.swift", text: text))
        #expect(found.map(\.name) == ["A"] && found.map(\.properties) == [3])
    }
}

/// A class and the number of its stored properties, found by the indentation of its lines.
struct ClassState {
    let name: String
    let properties: Int

    static func all(in file: SourceFile) -> [ClassState] {
        file.code.enumerated().compactMap { start, line in
            guard line.hasSuffix("{"), line.contains("class "),
                let match = line.firstMatch(of: /^(?:[a-z()@]+ )*class (\w+)/)
            else { return nil }
            let body = file.code[(start + 1)...].prefix { !$0.hasPrefix("}") }
            return ClassState(name: String(match.1), properties: body.count(where: isStored))
        }
    }

    /// Whether the line declares a stored property of the class itself.
    private static func isStored(_ line: String) -> Bool {
        guard line.contains(/^    (?:[a-z()@]+ )*(?:let|var) \w+/), !line.contains(/\bstatic\b/)
        else { return false }
        // The braces of a computed property follow its type, those of a value follow `=`.
        return !line.contains("{") || line.contains(/=.*\{/)
    }
}
