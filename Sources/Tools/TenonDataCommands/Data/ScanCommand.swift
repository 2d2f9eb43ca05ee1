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
            Each line has a key, a tab and the value. Tabs, line feeds and backslashes are \
            printed as \\t, \\n and \\\\.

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
    @Option(help: "The largest number of keys (default: 1000, or all with --count).")
    var limit: Int?
    @Flag(help: "Print only the number of keys.")
    var count = false
    @Flag(help: "Print the keys without their values.")
    var keysOnly = false
    @Flag(help: "Read and print keys of several parts as JSON arrays.")
    var tuples = false
    @Flag(help: "Print the keys in descending order.")
    var reverse = false
    @Option(
        help: ArgumentHelp(
            "Read the values that were current at this version.", valueName: "version"))
    var at: UInt64?
    @Option(
        help: ArgumentHelp(
            "Continue after an earlier page: the `page` of its JSON.", valueName: "token"))
    var page: String?
    @Flag(help: "Print one page as JSON.")
    var json = false

    private var keysMax: Int { limit ?? (count ? .max : 1_000) }

    func validate() throws {
        try require(
            prefix == nil || (from == nil && to == nil), "Use either --prefix, or --from and --to.")
        try require(keysMax > 0, "--limit must be at least 1.")
        try require(
            !tuples || !form.isBase64 && (!json || count),
            "Use --tuples without --base64 and --json.")
        try require(page == nil || json, "--page needs --json.")
        try require(
            !count || page == nil && !keysOnly, "Use --count without --page and --keys-only.")
    }

    func run() async throws {
        let range = try range()
        try await options.withKeyspace(locality: age.place.text) { keyspace in
            if count {
                try await printing(json: json) {
                    let number = try await visit(keyspace, range) { _ in }
                    return (["ok": true, "count": .integer(number)], "\(number)")
                }
            } else if json {
                try await printPage(keyspace, range)
            } else {
                try await printLines(keyspace, range)
            }
        }
    }

    private func range() throws -> ScanRange {
        if let prefix {
            return ScanRange(prefix: try key(prefix, "prefix"), isReversed: reverse)
        }
        return ScanRange(
            from: try from.map { try key($0, "--from").tenonBytes } ?? Bytes(),
            to: try to.map { try key($0, "--to").tenonBytes }, isReversed: reverse)
    }

    private func key(_ text: String, _ what: String) throws -> any BytesConvertible {
        guard tuples else { return try form.bytes(of: text, what) }
        guard let key = (try? JSONParser.parse(Array(text.utf8)[...])).flatMap(TupleKey.init) else {
            throw ValidationError("The \(what) is no tuple: write it like '[\"entry\", 17]'.")
        }
        return key
    }

    /// Returns the printed form of a key or a value. The values of indexes are tuples, too.
    private func text(of bytes: Bytes, _ what: String) throws -> String {
        guard tuples, !bytes.isEmpty, bytes[0] < 0x20 || bytes.text == nil,
            let key = try? TupleKey(bytes: bytes)
        else { return try form.text(of: bytes, what) }
        return key.description
    }

    private func printPage(_ keyspace: Keyspace, _ range: ScanRange) async throws {
        try await printing(json: true) {
            let token = try page.map { try AnswerJSON.token($0) }
            let page = try await keyspace.scanPage(
                range, limit: min(keysMax, Limits.scanItemsMax), at: at.map { Version($0) },
                staleness: age.staleness, page: token)
            let answer = AnswerJSON.page(page)
            return (keysOnly ? Self.withoutValues(answer) : answer, nil)
        }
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
        let output = OutputStream()
        _ = try await visit(keyspace, range) { items in
            var lines: [UInt8] = []
            for item in items {
                let key = try text(of: item.key, "key \(item.key)")
                let value =
                    try keysOnly ? nil : text(of: item.value.bytes, "value of \(item.key)")
                TabSeparated.write(key: Bytes(key), value: value.map { Bytes($0) }, to: &lines)
            }
            try await output.write(lines)
            try await output.flush()
        }
    }

    /// Passes the items of each page to `body`, and returns their number.
    private func visit(
        _ keyspace: Keyspace, _ range: ScanRange, _ body: (ArraySlice<Item>) async throws -> Void
    ) async throws -> Int {
        var visited = 0
        let pages = keyspace.scan(
            range, pageLimit: min(keysMax, Keyspace.pageLimit), at: at.map { Version($0) },
            staleness: age.staleness
        ).pages
        var oldest: (age: ReadAge, at: Point)?
        for try await page in pages {
            let items = page.items.prefix(keysMax - visited)
            visited += items.count
            let worst = ReadAge.oldest([page.age, oldest?.age ?? .newest])
            if oldest?.age != worst { oldest = (worst, page.at) }
            try await body(items)
            guard visited == keysMax else { continue }
            if limit == nil {
                await noteFurtherKeys(after: page, taken: items.count, keyspace, range)
            }
            break
        }
        if let oldest { StaleOptions.note(oldest.age, at: oldest.at) }
        return visited
    }

    /// Tells the user if the default limit has hidden keys. An error does not change the result.
    private func noteFurtherKeys(
        after page: ScanPage, taken: Int, _ keyspace: Keyspace, _ range: ScanRange
    ) async {
        var (hasKeys, token) = (page.items.count > taken, page.next)
        while !hasKeys, token != nil {
            guard
                let next = try? await keyspace.scanPage(
                    range, limit: 1, at: at.map { Version($0) }, staleness: age.staleness,
                    page: token)
            else { break }
            (hasKeys, token) = (!next.items.isEmpty, next.next)
        }
        guard hasKeys || token != nil else { return }
        Console.note(
            "note: more keys \(hasKeys ? "follow" : "may follow") these \(keysMax): give a larger "
                + "--limit, or use `tenon export`")
    }
}
