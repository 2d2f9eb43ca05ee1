/// Finds the names of the header in a later row, as in two files that were joined.
struct HeaderEcho {
    enum Match { case none, sameOrder, otherOrder }

    private let names: [[UInt8]]
    private let nameSet: Set<[UInt8]>
    /// The name of the column with the keys. Only rows with this name are compared in full.
    private let keyName: [UInt8]

    init(header: Row?, key: Int) {
        names = header.map(Self.names) ?? []
        nameSet = Set(names)
        keyName = key < names.count ? names[key] : []
    }

    /// Compares a row with the header, apart from letter case, padding and a byte order mark.
    func match(_ row: Row) -> Match {
        guard !keyName.isEmpty,
            row.cells.contains(where: { Self.bare($0).equals(lowercase: keyName) })
        else { return .none }
        let cells = Self.names(in: row)
        if cells == names { return names.count > 1 ? .sameOrder : .none }
        let known = Set(cells.filter { !$0.isEmpty && nameSet.contains($0) }).count
        return known > 1 && known * 2 > cells.count { !$0.isEmpty } ? .otherOrder : .none
    }

    private static func names(in row: Row) -> [[UInt8]] {
        row.cells.prefix(row.width).map { bare($0).map(\.lowercased) }
    }

    private static func bare(_ cell: [UInt8]) -> ArraySlice<UInt8> {
        guard cell.first == TextDecoder.mark[0], cell.starts(with: TextDecoder.mark) else {
            return cell.textOfFormula ?? cell.trimmed
        }
        // Behind the mark, the splitter has taken the quotes for text.
        let rest = cell.dropFirst(TextDecoder.mark.count).trimmed
        return rest.isInQuotes ? rest.dropFirst().dropLast() : rest
    }
}
