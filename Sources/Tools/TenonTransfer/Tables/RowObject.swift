internal import TenonText

/// Writes rows as JSON objects. The names are encoded once, so a missing cell costs only a copy.
struct RowObject {
    private static let emptyText = JSON.string("").bytes

    /// All members with empty values, each with a comma behind it.
    private var members: [UInt8] = []
    /// The start of each member in ``members``, and the end of the last one.
    private var starts = [0]

    init(names: [String]) {
        for name in names {
            JSON.string(name).write(to: &members)
            members += [UInt8(ascii: ":")] + Self.emptyText + [.comma]
            starts.append(members.count)
        }
    }

    /// Returns the object with a member for each name. Missing cells are empty.
    func bytes(of row: Row) -> [UInt8] {
        let cells = row.cells
        var output = [UInt8(ascii: "{")]
        let count = min(cells.count, starts.count - 1)
        for column in 0..<count {
            output += members[starts[column]..<starts[column + 1] - Self.emptyText.count - 1]
            (row.nulls.contains(column) ? JSON.null : .string(cells[column].lossyText))
                .write(to: &output)
            output.append(.comma)
        }
        output.reserveCapacity(output.count + members.count - starts[count] + 1)
        output += members[starts[count]...]
        if output.last == .comma { output.removeLast() }
        output.append(UInt8(ascii: "}"))
        return output
    }
}
