import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonTransfer
import TenonRequests

struct ScanCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "scan",
        abstract: "Print a range of keys with their values.",
        discussion: """
            Without --limit, the command prints the whole range. Each line has a key, a tab and the value. \
            Tabs, line feeds and backslashes are printed as \\t, \\n and \\\\. With --json, \
            --limit and --page print one page.

            EXAMPLES
              tenon scan --prefix user/
              tenon scan --prefix user/ --count
              tenon scan --tuples --prefix '["entry", "alice"]'
              tenon scan --from a --to m --limit 10 --reverse
              tenon scan --prefix user/ --stale-within 2s --locality city=shanghai
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @OptionGroup var age: StaleOptions
    @Option(help: "Print only keys with this prefix.")
    var prefix: String?
    @Option(help: "The first key of the range.")
    var from: String?
    @Option(help: "The end of the range; this key is not included.")
    var to: String?
    @Option(help: "The largest number of keys.")
    var limit: Int?
    @Flag(help: "Print only the number of keys.")
    var count = false
    @Flag(help: "Print the keys without their values.")
    var keysOnly = false
    @Flag(help: "Print the keys in descending order.")
    var reverse = false
    @Option(help: .moment("Read the values that were current"))
    var at: MomentOption?
    @Option(
        help: ArgumentHelp(
            "Continue after an earlier page: the `page` of its JSON.", valueName: "token"))
    var page: String?
    @OptionGroup var output: Output

    private var keysMax: Int { limit ?? .max }

    func validate() throws {
        try require(
            prefix == nil || (from == nil && to == nil), "Use either --prefix, or --from and --to.")
        try require(keysMax > 0, "--limit must be at least 1.")
        try require(page == nil || output.isJSON, "--page needs --json.")
        try require(
            !count || page == nil && !keysOnly, "Use --count without --page and --keys-only.")
    }

    func run() async throws {
        let range = try range()
        try await options.withKeyspace(locality: age.place.text) { keyspace in
            if count {
                let number = try await output.showingError {
                    try await visit(keyspace, range) { _, _ in }
                }
                output.show(json: ["ok": true, "count": .integer(number)], text: "\(number)")
            } else if output.isJSON, limit == nil, page == nil {
                try await printAsOnePage(keyspace, range)
            } else if output.isJSON {
                try await printPage(keyspace, range)
            } else {
                try await printLines(keyspace, range)
            }
        }
    }

    private func range() throws -> ScanRange {
        if let prefix { return ScanRange(prefix: try form.prefix(prefix), isReversed: reverse) }
        return ScanRange(
            from: try from.map { try form.key($0, "--from") } ?? Bytes(),
            to: try to.map { try form.key($0, "--to") }, isReversed: reverse)
    }

    private func printPage(_ keyspace: Keyspace, _ range: ScanRange) async throws {
        let page = try await output.showingError {
            try await keyspace.scanPage(
                range, limit: min(limit ?? Keyspace.pageLimit, Limits.scanItemsMax),
                at: at?.version, staleness: age.staleness,
                page: self.page.map { try AnswerJSON.token($0) })
        }
        let answer = AnswerJSON.page(page)
        output.show(json: keysOnly ? Self.withoutValues(answer) : answer, text: nil)
    }

    /// Prints all items in the form of a last page, without holding them in memory.
    private func printAsOnePage(_ keyspace: Keyspace, _ range: ScanRange) async throws {
        let stream = OutputStream()
        var text = Array(#"{"ok":true,"items":["#.utf8)
        var hasBegun = false
        var last: [JSON.Member] = []
        do {
            _ = try await visit(keyspace, range) { _, page in
                let answer = AnswerJSON.page(page)
                if case .object(let members) = answer { last = members }
                guard case .array(let items)? = answer["items"] else { return }
                for item in items {
                    if exchange(&hasBegun, with: true) { text += ",".utf8 }
                    (keysOnly ? Self.withoutValues(item) : item).write(to: &text)
                }
                if hasBegun { try await stream.write(exchange(&text, with: [])) }
            }
        } catch let error as TenonError where !hasBegun {
            output.show(json: AnswerJSON.failure(error), text: nil)
            throw error
        }
        let rest = last.filter { $0.name != "ok" && $0.name != "items" }
        text += (rest.isEmpty ? "]" : "],").utf8
        try await stream.write(text + JSON.object(rest).bytes.dropFirst() + "\n".utf8)
        try await stream.flush()
    }

    private static func withoutValues(_ answer: JSON) -> JSON {
        switch answer {
        case .array(let items): return .array(items.map(withoutValues))
        case .object(let members):
            let kept = members.filter { $0.name != "value" && $0.name != "value64" }
            return .object(kept.map { JSON.Member($0.name, withoutValues($0.value)) })
        default: return answer
        }
    }

    private func printLines(_ keyspace: Keyspace, _ range: ScanRange) async throws {
        let stream = OutputStream()
        _ = try await visit(keyspace, range) { items, _ in
            var lines: [UInt8] = []
            for item in items {
                let key = try form.text(of: item.key, "key \(item.key)")
                let value =
                    try keysOnly ? nil : form.text(of: item.value.bytes, "value of \(item.key)")
                TabSeparated.write(key: Bytes(key), value: value.map { Bytes($0) }, to: &lines)
            }
            try await stream.write(lines)
            try await stream.flush()
        }
    }

    /// Passes each page and its items within the limit to `body`. Returns the number of items.
    private func visit(
        _ keyspace: Keyspace, _ range: ScanRange,
        _ body: (ArraySlice<Item>, ScanPage) async throws -> Void
    ) async throws -> Int {
        // A short scan needs only the tablets that it reaches.
        if keysMax <= Keyspace.pageLimit {
            let (items, point, age) = try await keyspace.firstItems(
                of: range, limit: keysMax, at: at?.version, staleness: self.age.staleness)
            guard let point else { return 0 }
            try await body(items[...], ScanPage(items: items, next: nil, at: point, age: age))
            if !output.isJSON || count { StaleOptions.note(age, at: point) }
            return items.count
        }
        var visited = 0
        let pages = keyspace.scan(range, at: at?.version, staleness: age.staleness).pages
        var oldest: (age: ReadAge, at: Point)?
        for try await page in pages {
            let items = page.items.prefix(keysMax - visited)
            visited += items.count
            let worst = ReadAge.oldest([page.age, oldest?.age ?? .newest])
            if oldest?.age != worst { oldest = (worst, page.at) }
            try await body(items, page)
            if visited == keysMax { break }
        }
        if let oldest, !output.isJSON || count { StaleOptions.note(oldest.age, at: oldest.at) }
        return visited
    }
}
