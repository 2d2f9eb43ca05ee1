import TenonTerminal
import TenonText

/// An item of a list that a command prints as a table or as JSON.
protocol ListRow {
    static var header: [String] { get }
    /// A text for each column of the header.
    var cells: [String] { get }
    var json: JSON { get }
}

extension Array where Element: ListRow {
    var table: TextTable { TextTable(header: Element.header, rows: map(\.cells)) }

    func show(asJSON: Bool) { print(asJSON ? JSON.array(map(\.json)).text : table.description) }
}

extension TextTable {
    /// An object for each row, whose fields have the names of the columns.
    var json: JSON { .array(rows.map { .object(zip(header, $0).map { .init($0, .string($1)) }) }) }
}
