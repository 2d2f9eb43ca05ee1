import TenonText

/// Finds misspelt words in JSON. If they were ignored, a guarded write could lose its guard.
enum RequestSpelling {
    /// The fields of all requests in etcd.proto.
    private static let fields = """
        key range_end limit revision sort_order sort_target serializable keys_only count_only \
        min_mod_revision max_mod_revision min_create_revision max_create_revision value lease \
        prev_kv ignore_value ignore_lease physical result target version create_revision \
        mod_revision request_range request_put request_delete_range request_txn compare success \
        failure create_request cancel_request progress_request start_revision progress_notify \
        filters watch_id fragment TTL ID keys action memberID alarm name password leader rev
        """.split(separator: " ")

    /// The words that a field allows.
    private static let words: [(field: String, allowed: [String])] = [
        ("result", ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]),
        ("target", ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"]),
        ("sort_order", ["NONE", "ASCEND", "DESCEND"]),
        ("sort_target", ["KEY", "VERSION", "CREATE", "MOD", "VALUE"]),
        ("filters", ["NOPUT", "NODELETE"]),
    ]

    /// Throws if an unknown field resembles a known one, or belongs into another object.
    static func check(unknownField name: String) throws(JSONError) {
        let given = letters(of: name.prefix(64))
        let distances = fields.map { (field: $0, edits: distance(given, letters(of: $0))) }
        guard let best = distances.min(by: { $0.edits < $1.edits }),
            best.edits <= (given.count > 5 ? 2 : 1)
        else { return }
        throw JSONError(
            best.field == name
                ? "the field \"\(name)\" does not belong into this object"
                : "the field \"\(name)\" is unknown: write \"\(best.field)\"")
    }

    /// Describes the first word that its field does not allow. The parser bounds the recursion.
    static func wrongWord(in json: JSON, field: String = "") -> JSONError? {
        switch json {
        case .string(let word):
            guard let rule = words.first(where: { letters(of: $0.field) == letters(of: field) }),
                !rule.allowed.contains(word)
            else { return nil }
            return JSONError(
                "\"\(word.prefix(64))\" is no value of \"\(field)\": write one of "
                    + rule.allowed.joined(separator: ", "))
        case .array(let items): return items.compactMap { wrongWord(in: $0, field: field) }.first
        case .object(let members):
            return members.compactMap { wrongWord(in: $0.value, field: $0.name) }.first
        default: return nil
        }
    }

    private static func letters(of name: some StringProtocol) -> [UInt8] {
        name.prefix(64).lowercased().utf8.filter { $0 != UInt8(ascii: "_") }
    }

    /// Returns the number of letters to add, drop, replace, or swap with their neighbour.
    private static func distance(_ left: [UInt8], _ right: [UInt8]) -> Int {
        var rows = [Array(0...right.count)]
        for (row, letter) in left.enumerated() {
            var next = [row + 1]
            for (column, other) in right.enumerated() {
                let replaced = rows[row][column] + (letter == other ? 0 : 1)
                var edits = min(replaced, min(rows[row][column + 1], next[column]) + 1)
                if row > 0, column > 0, letter == right[column - 1], other == left[row - 1] {
                    edits = min(edits, rows[row - 1][column - 1] + 1)
                }
                next.append(edits)
            }
            rows.append(next)
        }
        return rows[left.count][right.count]
    }
}
