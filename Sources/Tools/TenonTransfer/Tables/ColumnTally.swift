/// Counts the kinds of cells in each column of a table.
struct ColumnTally {
    /// The certainty that a cell is a label in a column of numbers, dates or codes.
    enum Label: Comparable { case none, likely, certain }

    private static let kindCount = CellShape.Kind.allCases.count

    private(set) var rows = 0
    /// The counts by column and kind. The place of blank cells counts the filled ones, so that a
    /// short row costs no more than its cells.
    private var counts: [Int]

    init(columns: Int) { counts = Array(repeating: 0, count: columns * Self.kindCount) }

    /// Adds a row, or removes it with a `weight` of -1.
    mutating func add(_ cells: [CellShape], weight: Int = 1) {
        rows += weight
        var place = 0
        for cell in cells where place < counts.count {
            if cell.kind != .blank {
                counts[place] += weight
                counts[place + cell.kind.rawValue] += weight
            }
            place += Self.kindCount
        }
    }

    /// Returns the number of rows that have this kind of cell in the column.
    func count(_ kind: CellShape.Kind, in column: Int) -> Int {
        let count = counts[column * Self.kindCount + kind.rawValue]
        return kind == .blank ? rows - count : count
    }

    /// Whether less than a tenth of the rows have this kind of cell in the column.
    func isRare(_ kind: CellShape.Kind, in column: Int) -> Bool {
        count(kind, in: column) * 10 < rows
    }

    /// Whether 19 of 20 rows fill the column.
    func isUsuallyFilled(_ column: Int) -> Bool {
        rows > 0 && count(.blank, in: column) * 20 <= rows
    }

    /// Returns whether such a cell has letters where the column has none, or words for its codes.
    func label(_ kind: CellShape.Kind, in column: Int) -> Label {
        guard kind == .words || kind == .code else { return .none }
        let alike = count(.words, in: column) + (kind == .code ? count(.code, in: column) : 0)
        let unlike = rows - count(.blank, in: column) - alike
        if unlike >= 3, alike <= 2, alike * 10 <= unlike { return .certain }
        return unlike > 0 && alike * 3 <= unlike ? .likely : .none
    }
}
