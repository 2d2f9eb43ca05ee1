/// The ways in which a row differs from the other rows of its table. ``TableShape`` finds them.
struct RowSigns {
    /// The place at which the cells leave their columns.
    enum Shift {
        /// This cell and the next one fit as one cell.
        case cut(column: Int)
        /// The cells fit if one is inserted here.
        case gap(column: Int)
    }

    let cells: [CellShape]
    let cellCount: Int
    /// The number of columns that the other rows usually fill.
    var usual = 0
    /// The number of those columns that this row lacks.
    var lacking = 0
    /// A blank column that each of several other rows fills.
    var onlyBlank: Int?
    /// Whether the first filled cell is a label.
    var opening = ColumnTally.Label.none
    /// Whether the first filled cell is in a column of dates.
    var opensAmongDates = false
    /// Whether the row begins with a word for a total.
    var hasTotalLabel = false
    /// The number of labels in the row.
    var labels = 0
    /// The columns with a certain label.
    var certainLabels: [Int] = []
    /// A column whose cell is the sum of the rows above it.
    var sum: Int?
    var shift: Shift?
    /// Whether the row has more cells than a complete row needs, including blank ones.
    var hasSurplus = false
    /// Whether less than a tenth of the other rows have as many cells.
    var hasRareCount = false
    /// The number of cells in most rows.
    var usualCount = 0
    /// Whether the row only omits empty cells at its end: its cells fit their columns, and its last
    /// cell fits no later column.
    var omitsOnlyEnd = false
    /// Whether the file ends within the row, which is short or has an unusual last cell.
    var isCutOff = false
    /// Whether the row has a number that is not the sum of the rows above it.
    var hasOwnFigure = false

    /// The first column that is filled.
    var first: Int? { cells.firstIndex { $0.kind != .blank } }
    /// Whether the row lacks at least two, and half, of the usual cells.
    var isSparse: Bool { lacking >= 2 && lacking * 2 >= usual }
    var hasOnlyWords: Bool { cells.allSatisfy { $0.kind == .words || $0.kind == .blank } }
}
