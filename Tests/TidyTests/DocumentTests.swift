import Foundation
import Testing

@Suite("Documents")
struct DocumentTests {
    private let tree = SourceTree.current

    private var documents: [String] {
        ["Benchmarks", "Docs", "Examples", "Sources", "Tests", "deploy"]
            .flatMap { tree.files(under: $0, suffix: ".md") }
            + ["README.md", "CONTRIBUTING.md", "CHANGELOG.md"]
    }

    @Test("Every document that is linked to is there")
    func links() throws {
        for document in documents {
            let text = try #require(tree.text(of: document), "\(document) is missing")
            let folder = document.split(separator: "/").dropLast().joined(separator: "/")
            for match in text.matches(of: /\]\(([^)#:\s]+)(?:#[^)]*)?\)/) {
                let path = folder.isEmpty ? String(match.1) : "\(folder)/\(match.1)"
                if !tree.exists(path) { Issue.record("\(document) links to \(match.1)") }
            }
        }
    }

    @Test("No document has a date or reports a past run")
    func presentOnly() throws {
        for document in documents {
            let text = try #require(tree.text(of: document))
            for (line, phrase) in try Diary.phrases(in: text) {
                Issue.record("\(document):\(line): \"\(phrase)\" belongs in a commit message")
            }
        }
    }

    @Test(
        "A date or a report is found, also after a block of code",
        arguments: [
            "| `put` | 2026-12-31 | `get` |", "These figures are from November.",
            "Measured in May 2026.", "The run passed all drills.", "Eleven other sweeps failed.",
            "Two of eight runs miss the bound.", "In an earlier run, the gap is longer.",
            "See the 23rd run.", "Seed 59000346 shows the defect.", "An experiment showed no gain.",
        ])
    func diaryFound(sample: String) throws {
        #expect(try Diary.phrases(in: "```text\n\n```\n" + sample).map(\.line) == [4])
    }

    @Test(
        "Examples, spreads and statements about any run are allowed",
        arguments: [
            "Give an end, such as `--until 2037-06-30`.", "```text\nuntil 2036-12-24\n```",
            "A time looks like 2026-12-26T09:14:59Z.", "The median of three runs is 5 ms.",
            "If a run fails, it prints its seed.", "May a learner vote?",
            "| `--until <date>` | The last day: 2027-06-30. |",
        ])
    func diaryAbsent(sample: String) throws {
        #expect(try Diary.phrases(in: sample).isEmpty)
    }

    @Test("The plan has every requirement, and a proof that exists for each that works")
    func planRows() throws {
        let text = try #require(tree.text(of: "Docs/Plan.md"))
        let rows = PlanLedger.rows(in: text)
        #expect(rows.map(\.id) == PlanLedger.requirements)
        let evidence = Evidence(tree: tree)
        for row in rows {
            switch row.state {
            case .notYet: break
            case .works(let proofs):
                if proofs.isEmpty { Issue.record("\(row.id) works, but nothing shows it") }
                for proof in proofs where !evidence.exists(proof) {
                    Issue.record("\(row.id) names \(proof), which does not exist")
                }
            case .unclear(let text): Issue.record("\(row.id) has the state \"\(text)\"")
            }
        }
    }

    @Test("A row's state is read, and a proof that does not exist is found")
    func planRule() {
        let text = """
            | ID | Requirement | State | Proof |
            |---|---|---|---|
            | A1 | Imports | works | `ImportTests`, `leader-kill` |
            | B-2 | Places | lacks cities | `NoSuchTests` |
            | C3 | Quotas | not yet | |
            | D4 | Alerts | perhaps | `ImportTests` |
            | E5 | `ImportTests` | works | |
            """
        let rows = PlanLedger.rows(in: text)
        #expect(rows.map(\.id) == ["A1", "B-2", "C3", "D4", "E5"])
        #expect(rows[0].state == .works(proofs: ["ImportTests", "leader-kill"]))
        #expect(rows[1].state == .works(proofs: ["NoSuchTests"]))
        #expect(rows[2].state == .notYet)
        #expect(rows[3].state == .unclear("perhaps"))
        #expect(rows[4].state == .works(proofs: []))
        let evidence = Evidence(tree: tree)
        #expect(evidence.exists("ImportTests"))
        #expect(evidence.exists("leader-kill"))
        #expect(!evidence.exists("NoSuchTests"))
    }
}

/// The usual phrases of a report about a past run.
private enum Diary {
    private static let run = "(?:run|sweep|experiment)s?"
    private static let patterns = [
        #"\d{4}-\d\d-\d\d"#,
        #"January|February|March|April|May \d{4}|June|July|August"#,
        "September|October|November|December",
        "\(run) (?:passed|failed|missed|showed|took|reached|found|ran)",
        #"(?:earlier|older|\d+(?:st|nd|rd|th)) \#(run)"#,
        #"(?:\d+|one|two|three|four|five|six|seven|eight|nine) of \w+ (?:runs|sweeps)"#,
        #"seeds? \d{3,}"#,
    ]

    /// Returns the first such phrase of each line.
    ///
    /// Code and the help of an option with a `<date>` are exempt, because they show examples.
    static func phrases(in text: String) throws -> [(line: Int, phrase: String)] {
        let pattern = try NSRegularExpression(
            pattern: #"\b(?:\#(patterns.joined(separator: "|")))\b"#, options: .caseInsensitive)
        var isInBlock = false
        return text.components(separatedBy: "\n").enumerated().compactMap { place, line in
            if line.drop(while: \.isWhitespace).hasPrefix("```") { isInBlock.toggle() }
            if isInBlock || line.contains("<date>") { return nil }
            let prose = line.components(separatedBy: "`").enumerated()
                .filter { $0.offset.isMultiple(of: 2) }.map(\.element).joined()
            let whole = NSRange(prose.startIndex..., in: prose)
            guard let match = pattern.firstMatch(in: prose, range: whole),
                let range = Range(match.range, in: prose)
            else { return nil }
            return (place + 1, String(prose[range]))
        }
    }
}

/// The table of Docs/Plan.md.
enum PlanLedger {
    enum State: Equatable {
        /// The requirement works, completely or except for a named part.
        case works(proofs: [String])
        case notYet
        case unclear(String)
    }

    struct Row: Equatable {
        var id: String
        var state: State
    }

    /// The IDs of all requirements, in the order of the table.
    static let requirements: [String] = [
        ("A", 12), ("B", 17), ("C", 9), ("D-", 7), ("E", 6), ("F", 15), ("G", 5), ("H", 5),
        ("I", 2), ("J", 3),
    ].flatMap { group, count in (1...count).map { "\(group)\($0)" } }

    /// Returns the rows that have an ID, a requirement, a state and proofs in backticks.
    static func rows(in text: String) -> [Row] {
        text.split(separator: "\n").compactMap { line in
            guard line.hasPrefix("|"), line.hasSuffix("|") else { return nil }
            let cells = line.dropFirst().dropLast().split(
                separator: "|", omittingEmptySubsequences: false
            ).map { $0.trimmingCharacters(in: .whitespaces) }
            guard cells.count == 4, cells[0].wholeMatch(of: /[A-J]-?\d+/) != nil else { return nil }
            return Row(id: cells[0], state: parse(state: cells[2], proofs: cells[3]))
        }
    }

    private static func parse(state: String, proofs: String) -> State {
        if state == "not yet" { return .notYet }
        guard state == "works" || state.hasPrefix("lacks ") else { return .unclear(state) }
        return .works(proofs: proofs.matches(of: /`([^`]+)`/).map { String($0.1) })
    }
}

/// The test suites, drills and scripts that can prove a requirement.
struct Evidence {
    private let suites: Set<String>
    private let tree: SourceTree

    init(tree: SourceTree) {
        self.tree = tree
        let declaration = /\b(?:struct|class|enum|actor|extension) (\w+)/
        suites = Set(
            SourceTree.tests.flatMap { file in
                file.code.filter { $0.contains(" ") && !$0.hasPrefix("        ") }.compactMap {
                    $0.firstMatch(of: declaration).map { String($0.1) }
                }
            })
    }

    func exists(_ name: String) -> Bool {
        suites.contains(name) || tree.exists("deploy/drills/" + name) || tree.exists(name)
    }
}
