/// A table as text. Columns of numbers are aligned to the right, all other columns to the left.
/// Each cell is escaped, so it stays in its line.
package struct TextTable: CustomStringConvertible {
    package var header: [String]
    /// Each row has as many cells as the header. A cell `-` counts as a missing number.
    package var rows: [[String]]

    package init(header: [String], rows: [[String]]) {
        self.header = header
        self.rows = rows
    }

    package var description: String {
        let lines = ([header] + rows).map { $0.map(TerminalText.field) }
        let widths = header.indices.map { column in
            lines.map { $0[column].count }.max() ?? 0
        }
        let areNumeric = header.indices.map(isNumeric)
        return lines.map { line in
            line.indices.map { column in
                let cell = line[column]
                let padding = String(repeating: " ", count: widths[column] - cell.count)
                return areNumeric[column] ? padding + cell : cell + padding
            }.joined(separator: "  ").trimmingTrailingSpaces
        }.joined(separator: "\n")
    }

    private func isNumeric(_ column: Int) -> Bool {
        rows.allSatisfy { row in row[column] == "-" || Double(row[column]) != nil }
    }
}

extension String {
    fileprivate var trimmingTrailingSpaces: String {
        var text = self
        while text.last == " " { text.removeLast() }
        return text
    }
}
