import TenonBackup
import TenonClient
import TenonTerminal
import TenonText

/// Prints the events of an undo as they come, and then their sum.
struct UndoListing {
    private let output: Output
    private let isBase64: Bool
    private let showsKeys: Bool
    private let isDry: Bool
    private let stream = OutputStream()
    private var counts: [UndoOutcome.Result: Int] = [:]
    private var (keys, conflicts) = (0, 0)
    private var obstacles: Set<UndoOutcome.Obstacle> = []

    init(to output: Output, isBase64: Bool, showsKeys: Bool, isDry: Bool) {
        (self.output, self.isBase64, self.showsKeys, self.isDry) = (
            output, isBase64, showsKeys, isDry
        )
    }

    /// Whether some commit was chosen, and none has stayed.
    var isDone: Bool { !counts.isEmpty && obstacles.isEmpty }

    mutating func show(_ events: [UndoEvent]) async throws {
        var lines: [UInt8] = []
        for event in events {
            count(event)
            if isShown(event) { lines += output.line(json: json(event), text: text(event)) }
        }
        guard !lines.isEmpty else { return Console.progress("\(keys) keys") }
        Console.progressEnded()
        try await stream.write(lines)
    }

    func flush() async throws { try await stream.flush() }

    /// Prints the sum, and the remedies for the commits that stay.
    func finish(in keyspace: String, until: Timestamp) async throws {
        Console.progressEnded()
        let results = UndoOutcome.Result.allCases.map {
            JSON.Member($0.rawValue, .integer(counts[$0] ?? 0))
        }
        let sum: JSON = [
            "event": "summary", "dryRun": .bool(isDry), "until": .string("\(until)"),
            "commits": .object(results), "keys": .integer(keys), "conflicts": .integer(conflicts),
        ]
        try await stream.write(output.line(json: sum, text: summary(of: keyspace)))
        try await flush()
        for obstacle in obstacles.sorted(by: { $0.rawValue < $1.rawValue }) {
            output.note("note: " + obstacle.remedy)
        }
    }

    private mutating func count(_ event: UndoEvent) {
        switch event {
        case .start: break
        case .change: keys += 1
        case .conflict: conflicts += 1
        case .outcome(let outcome):
            counts[outcome.result, default: 0] += 1
            if let obstacle = outcome.obstacle { obstacles.insert(obstacle) }
        }
    }

    private func isShown(_ event: UndoEvent) -> Bool {
        switch event {
        case .change: showsKeys
        case .start, .conflict: true
        case .outcome(let outcome): isDry || output.isJSON || !outcome.isDone
        }
    }

    // MARK: Text

    private func summary(of keyspace: String) -> String {
        guard !counts.isEmpty else {
            return "no commit has written these keys of the keyspace \(keyspace) in this time"
        }
        let parts = UndoOutcome.Result.allCases.compactMap { result in
            counts[result].map { "\($0) \(text(result))" }
        }
        return "commits: \(parts.joined(separator: ", ")); "
            + "changes of keys: \(keys); conflicts: \(conflicts)"
    }

    private func text(_ event: UndoEvent) -> String {
        switch event {
        case .start(let version):
            return "started; to continue after a failure, add --resume \(version)"
        case .change(let commit, let key, let isDeletion):
            return "\(commit)  \(isDeletion ? "delete" : "restore") \(text(of: key))"
        case .conflict(let commit, let key, let version):
            let time = version.map { " at \($0.text), version \($0)" } ?? ""
            return "\(commit)  conflict: \(text(of: key)) was written again\(time)"
        case .outcome(let outcome):
            let size = "keys: \(outcome.keys), \(ByteSize.rounded(UInt64(outcome.bytes)))"
            let cause = outcome.obstacle?.text ?? "from"
            let key = outcome.key.map { " (\(cause) \(text(of: $0)))" } ?? ""
            return
                "\(outcome.version)  \(outcome.version.text)  \(size)  \(text(outcome.result))\(key)"
        }
    }

    private func text(_ result: UndoOutcome.Result) -> String {
        switch result {
        case .undone: isDry ? "to undo" : "undone"
        case .undoneInPart: isDry ? "to undo in part" : "undone in part"
        case .undoneEarlier: "undone earlier"
        case .withoutEffect: "without effect"
        case .stays: "kept"
        case .interrupted: "INTERRUPTED"
        }
    }

    private func text(of key: Bytes) -> String {
        guard !isBase64 else { return Base64.encode(key) }
        let tuple = key.isEmpty || key[0] >= 0x20 ? nil : try? TupleKey(bytes: key)
        return Console.field(tuple?.description ?? key.description)
    }

    // MARK: JSON

    private func json(_ event: UndoEvent) -> JSON {
        switch event {
        case .start(let version): return ["event": "start", "resume": .string("\(version)")]
        case .change(let commit, let key, let isDeletion):
            return json("change", commit, key, [.init("op", isDeletion ? "delete" : "put")])
        case .conflict(let commit, let key, let version):
            let later = version.map { JSON.string("\($0)") } ?? .null
            return json("conflict", commit, key, [.init("version", later)])
        case .outcome(let outcome):
            let fields: [JSON.Member] = [
                .init("time", .string(outcome.version.text)),
                .init("result", .string(outcome.result.rawValue)),
                .init("obstacle", outcome.obstacle.map { .string($0.rawValue) } ?? .null),
                .init("keys", .integer(outcome.keys)), .init("bytes", .integer(outcome.bytes)),
                .init("conflicts", .integer(outcome.conflicts)),
            ]
            return json("commit", outcome.version, outcome.key, fields)
        }
    }

    private func json(_ event: String, _ commit: Timestamp, _ key: Bytes?, _ fields: [JSON.Member])
        -> JSON
    {
        let named = key.map { key in
            guard !isBase64, let text = key.text else {
                return [JSON.Member("key64", .string(Base64.encode(key)))]
            }
            return [JSON.Member("key", .string(text))]
        }
        let start: [JSON.Member] = [
            .init("event", .string(event)), .init("commit", .string("\(commit)")),
        ]
        return .object(start + (named ?? []) + fields)
    }
}

extension UndoOutcome.Obstacle {
    /// The words before the key of the obstacle.
    fileprivate var text: String {
        switch self {
        case .outsideKey: "also wrote"
        case .conflict: "conflict at"
        case .receipt: "has the receipt"
        case .legalHold: "the legal hold keeps"
        case .table: "would damage the indexes at"
        }
    }

    fileprivate var remedy: String {
        switch self {
        case .outsideKey:
            "for a commit that also wrote other keys, choose these keys too, or allow a part with "
                + "--partly VERSION; unrelated writes in other tablets can share a version"
        case .conflict:
            "outside tables, --partly VERSION undoes the other keys of a commit with a conflict; "
                + "half of a transfer changes the sum"
        case .receipt: "to let these business keys run again, add --remove-receipts"
        case .legalHold: "a legal hold forbids deletes: see `tenon keyspace safeguards`"
        case .table:
            #"the commits of a table are undone only whole, so choose --tuples --prefix '["TABLE"]'; "#
                + "after a conflict or a change of indexes, use `tenon restore --keyspace NAME --into "
                + "OTHER`, and copy the records with a program"
        }
    }
}
