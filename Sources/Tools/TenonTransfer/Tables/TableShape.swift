/// The shape that the records of a table share. It begins with the sample, and grows with the file.
///
///     let signs = shape.compare(row)
///     if isRecord { shape.learn(signs); shape.addToSums(signs) }
struct TableShape {
    /// The number of columns that are compared. Behind them, only the number of cells counts.
    private static let columnsMax = 128
    /// The fewest numbers that make a sum. Smaller sums occur by chance, as in 1, 2, 3.
    private static let addendsMin = 3

    private struct Sum {
        var value = 0
        var addends = 0

        func equals(_ amount: Int) -> Bool { amount == value && addends >= TableShape.addendsMin }
        mutating func add(_ amount: Int) { (value, addends) = (value &+ amount, addends + 1) }
    }

    private let namedCount: Int
    private let headerCells: Int
    private let delimiter: UInt8
    /// The number of compared columns. One lies behind the header, where shifted cells arrive.
    private let width: Int
    private var tally: ColumnTally
    /// The rows of the sample that are in the tally and not yet compared, by their line.
    private var ahead: [Int: RowSigns] = [:]
    /// The number of rows for each number of cells.
    private var cellCounts: [Int: Int] = [:]
    private var usualCount: Int?
    /// The fewest cells in a row that has all named columns.
    private var completeCount = Int.max
    /// The sums since the start of the table, and since the last note.
    private var totals: [Sum]
    private var subtotals: [Sum]

    /// - Parameter body: the rows of the sample that can be records.
    init(body: [Row], _ columns: Columns, delimiter: UInt8) {
        (namedCount, headerCells) = (columns.names.count, columns.headerCells)
        self.delimiter = delimiter
        width = min(namedCount + 1, Self.columnsMax)
        tally = ColumnTally(columns: width)
        totals = Array(repeating: Sum(), count: width)
        subtotals = totals
        for (line, signs) in likelyRecords(in: body) {
            ahead[line] = signs
            learn(signs)
        }
        usualCount = cellCounts.max { ($0.value, $1.key) < ($1.value, $0.key) }?.key
    }

    /// Returns the rows without those that would make a footer or a shift look usual.
    private func likelyRecords(in body: [Row]) -> [(line: Int, signs: RowSigns)] {
        func filled(_ signs: RowSigns) -> Int { signs.cells.count { $0.kind != .blank } }
        var rows = body.map { (line: $0.line, signs: blankSigns(of: $0)) }
        guard !rows.isEmpty else { return [] }
        let full = rows.map { filled($0.signs) }.sorted()[rows.count * 3 / 4]
        func isThin(_ signs: RowSigns) -> Bool { filled(signs) * 2 <= full }
        while let last = rows.last, isThin(last.signs) { rows.removeLast() }
        // A closing balance must not excuse an opening balance.
        if rows.count == body.count, rows.count > 4 { rows.removeLast() }
        var others = ColumnTally(columns: width)
        for row in rows where !isThin(row.signs) { others.add(row.signs.cells) }
        rows.removeAll { _, signs in
            guard let first = signs.first, first < width else { return true }
            return isThin(signs) && others.label(signs.cells[first].kind, in: first) != .none
        }
        let complete = rows.map(\.signs.cellCount).filter { $0 >= namedCount }.min() ?? .max
        let even = rows.filter { $0.signs.cellCount <= complete }
        return even.count > 1 ? even : rows
    }

    private func blankSigns(of row: Row) -> RowSigns {
        RowSigns(cells: row.cells.prefix(width + 1).map(CellShape.init), cellCount: row.cells.count)
    }

    /// Counts a record.
    mutating func learn(_ signs: RowSigns) {
        tally.add(signs.cells)
        cellCounts[signs.cellCount, default: 0] += 1
        if usualCount == nil { usualCount = signs.cellCount }
        if signs.cellCount >= namedCount { completeCount = min(completeCount, signs.cellCount) }
    }

    /// Adds the numbers of a record to the sums of their columns.
    mutating func addToSums(_ signs: RowSigns) {
        for column in 0..<min(width, signs.cells.count) where signs.cells[column].amount != 0 {
            totals[column].add(signs.cells[column].amount)
            subtotals[column].add(signs.cells[column].amount)
        }
    }

    /// Begins the next subtotal.
    mutating func endSection() { subtotals = Array(repeating: Sum(), count: width) }

    /// Compares a row with all other rows. A row of the sample leaves the shape for this.
    mutating func compare(_ row: Row) -> RowSigns {
        if let own = ahead.removeValue(forKey: row.line) {
            tally.add(own.cells, weight: -1)
            cellCounts[own.cellCount, default: 0] -= 1
        }
        var signs = blankSigns(of: row)
        signs.hasTotalLabel = row.hasTotalLabel
        let (count, first) = (signs.cellCount, signs.first)
        signs.usualCount = tally.rows > 0 ? usualCount ?? count : headerCells
        signs.hasRareCount = cellCounts[count, default: 0] * 10 < max(1, tally.rows)
        signs.hasSurplus =
            count > completeCount || signs.hasRareCount && count > max(headerCells, namedCount)
        var misfits = 0
        for column in 0..<width {
            let kind = signs.kind(at: column)
            if tally.isRare(kind, in: column) { misfits += 1 }
            if tally.isUsuallyFilled(column) {
                signs.usual += 1
                if kind == .blank { noteLack(of: column, in: &signs) }
            }
            if kind != .blank { noteCell(at: column, isFirst: column == first, in: &signs) }
        }
        if misfits > 0 { signs.shift = shift(in: row, signs, misfits: misfits) }
        if count <= width { noteEnd(of: row, in: &signs) }
        return signs
    }

    private func noteEnd(of row: Row, in signs: inout RowSigns) {
        let last = signs.cellCount - 1
        let kind = signs.kind(at: last)
        let isShort = signs.cellCount < namedCount
        // Among several other rows, a rare form is a sign. A single other row shows no habit.
        let hasHabits = tally.rows >= 3
        signs.isCutOff =
            row.lacksLineEnd
            && (isShort && signs.hasRareCount || hasHabits && tally.count(kind, in: last) == 0)
        guard isShort, !signs.isCutOff, !(hasHabits && signs.hasRareCount) else { return }
        signs.omitsOnlyEnd =
            signs.labels == 0
            && (kind == .blank || (last + 1..<width).allSatisfy { tally.count(kind, in: $0) == 0 })
    }

    private func noteLack(of column: Int, in signs: inout RowSigns) {
        signs.lacking += 1
        if signs.onlyBlank == nil, tally.rows >= 3, tally.count(.blank, in: column) == 0 {
            signs.onlyBlank = column
        }
    }

    private func noteCell(at column: Int, isFirst: Bool, in signs: inout RowSigns) {
        let cell = signs.cells[column]
        let label = tally.label(cell.kind, in: column)
        if label != .none { signs.labels += 1 }
        if label == .certain { signs.certainLabels.append(column) }
        if isFirst {
            signs.opening = label
            signs.opensAmongDates = tally.count(.date, in: column) * 2 > tally.rows
        }
        if cell.amount != 0,
            totals[column].equals(cell.amount) || subtotals[column].equals(cell.amount)
        {
            signs.sum = column
        }
        if cell.kind == .integer || cell.kind == .decimal,
            cell.amount != totals[column].value, cell.amount != subtotals[column].value
        {
            signs.hasOwnFigure = true
        }
    }

    /// Returns the one repair that lets the cells fit their columns; nil if there is none.
    private func shift(in row: Row, _ signs: RowSigns, misfits: Int) -> RowSigns.Shift? {
        func misfit(_ kind: CellShape.Kind, _ column: Int) -> Int {
            tally.isRare(kind, in: column) ? 1 : 0
        }
        // The misfits before a column as they are, and behind it after a move to either side.
        var (before, movedLeft, movedRight) = (misfits, 0, 0)
        var best: (shift: RowSigns.Shift, misfits: Int)?
        func consider(_ shift: RowSigns.Shift, left: Int, gainMin: Int) {
            guard misfits - left >= gainMin, left * 3 <= misfits, left < best?.misfits ?? .max
            else { return }
            best = (shift, left)
        }
        for column in (0..<width).reversed() {
            let (kind, next) = (signs.kind(at: column), signs.kind(at: column + 1))
            before -= misfit(kind, column)
            if kind != .blank, next != .blank {
                let isNumber = kind == .integer && row.hasThousands(behind: column)
                let joined = CellShape(row.cells[column] + [delimiter] + row.cells[column + 1])
                let left = before + misfit(joined.kind, column) + movedLeft
                consider(.cut(column: column), left: left, gainMin: isNumber ? 1 : 2)
                // A number such as 1,200,000.00 is cut more than once.
                if isNumber, misfits > 1, before == 0, misfit(kind, column) == 1,
                    signs.cellCount > signs.usualCount
                {
                    return .cut(column: column)
                }
            }
            if kind != .blank, signs.cellCount < max(namedCount, signs.usualCount) {
                let gainMin = signs.labels > 0 ? 1 : 2
                consider(.gap(column: column), left: before + movedRight, gainMin: gainMin)
            }
            movedLeft += misfit(next, column)
            if column > 0 { movedRight += misfit(signs.kind(at: column - 1), column) }
        }
        return best?.shift
    }
}

extension RowSigns {
    fileprivate func kind(at column: Int) -> CellShape.Kind {
        column < cells.count ? cells[column].kind : .blank
    }
}

extension Row {
    /// Whether this cell and the next one look like the `1` and the `200.00` of `1,200.00`.
    fileprivate func hasThousands(behind column: Int) -> Bool {
        cells[column].last?.isDigit == true && cells[column].count(where: \.isDigit) <= 3
            && cells[column + 1].prefix(while: \.isDigit).count == 3
    }
}
