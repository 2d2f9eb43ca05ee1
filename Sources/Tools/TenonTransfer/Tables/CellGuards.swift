/// Removes the marks by which banks keep a spreadsheet from converting a cell: a tab at its edge,
/// or the formula `="007"`.
struct CellGuards {
    /// The columns in which most rows have a tab. Elsewhere, a tab within quotes is data.
    private let padded: Set<Int>
    private let options: ReadOptions

    init(body: [Row], _ options: ReadOptions) {
        self.options = options
        let tabs = body.flatMap { row in row.cells.indices.filter { row.cells[$0].hasTabAtEdge } }
        let usual = Dictionary(grouping: tabs) { $0 }.filter { $1.count * 2 >= body.count }
        padded = options.usesOwnColumns ? [] : Set(usual.keys)
    }

    func remove(from row: inout Row, _ findings: inout Findings) {
        guard options.trims != false else { return }
        for column in row.cells.indices {
            if row.cells[column].hasTabAtEdge, padded.contains(column) {
                row.cells[column] = Array(row.cells[column].trimmed)
                row.hadGuard = true
            }
            if options.dialect != .plain, let text = row.cells[column].textOfFormula {
                row.cells[column] = Array(text)
                row.hadGuard = true
            }
        }
        guard row.hadGuard, options.trims == nil else { return }
        findings.doubt(
            .guards, line: row.line,
            #"tabs and ="…" around cells can be marks or data; --trim removes them, --no-trim keeps them"#
        )
    }
}

extension [UInt8] {
    /// Whether the white space around the bytes contains a tab.
    var hasTabAtEdge: Bool {
        first { $0 != .space } == .tab || last { $0 != .space } == .tab
    }

    /// The `007` of `="007"`; nil for any other cell.
    var textOfFormula: ArraySlice<UInt8>? {
        guard first == UInt8(ascii: "="), dropFirst().isInQuotes else { return nil }
        let text = dropFirst(2).dropLast()
        return text.contains(.quote) ? nil : text
    }
}
