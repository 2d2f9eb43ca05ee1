import TenonText

/// A table of texts, for a page and for JSON.
package struct ReportTable: Sendable {
    let columns: [String]
    let rows: [[String]]

    package init(_ columns: [String], _ rows: [[String]]) {
        self.columns = columns
        self.rows = rows
    }

    /// The table; empty without rows.
    package var markup: Markup {
        Self.markup(columns, rows.map { $0.map { "\($0)" } })
    }

    /// Returns a table whose cells have markup; empty without rows.
    package static func markup(_ columns: [String], _ rows: [[Markup]]) -> Markup {
        guard !rows.isEmpty else { return "" }
        let head: [Markup] = columns.map { "<th>\($0)</th>" }
        let body: [Markup] = rows.map { row in
            let cells: [Markup] = row.map { "<td>\($0)</td>" }
            return "<tr>\(cells)</tr>"
        }
        return """
            <div class="scroll" tabindex="0"><table>
            <thead><tr>\(head)</tr></thead><tbody>\(body)</tbody></table></div>
            """
    }

    /// An object for each row. The column "Last run" becomes the field `lastRun`.
    var json: JSON {
        let names = columns.map { column in
            let words = column.lowercased().split(separator: " ")
            return words.prefix(1).joined()
                + words.dropFirst().map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
        }
        return .array(rows.map { .object(zip(names, $0).map { .init($0, .string($1)) }) })
    }
}
