import ArgumentParser
package import TenonText

/// The flag `--json`, and the one way in which a command prints its result.
///
///     @OptionGroup var output: Output
///     …
///     try output.show(report, text: report.text)
///
/// With the flag, each result is one line of JSON, and standard output gets nothing else. Only the
/// form that is printed is computed.
package struct Output: ParsableArguments, Sendable {
    @Flag(name: .customLong("json"), help: "Print JSON.")
    package var isJSON = false

    package init() {}

    /// Prints a result. Its fields are in alphabetical order.
    ///
    /// - Parameter text: the result for a person; nil prints nothing.
    package func show(
        _ result: @autoclosure () -> some Encodable, text: @autoclosure () -> String?
    ) throws(OutputFailure) {
        guard isJSON else { return say(text()) }
        do {
            print(try JSONText.encode(result(), pretty: false))
        } catch {
            throw .failed("the result \(error)")
        }
    }

    /// Prints a result whose JSON keeps its order and its digits, because a node sends the same
    /// bytes, or a file contains them.
    package func show(
        json: @autoclosure () -> JSON, text: @autoclosure () throws -> String?
    ) rethrows {
        if isJSON { print(json().text) } else { try say(text()) }
    }

    /// Prints a list as a table or as an array.
    package func show(_ rows: [some ListRow]) throws(OutputFailure) {
        try show(rows, text: rows.table.description)
    }

    /// Prints text that only a person needs; nil prints nothing.
    package func say(_ text: @autoclosure () throws -> String?) rethrows {
        if !isJSON, let text = try text() { print(text) }
    }

    /// Writes a message to standard error, unless the JSON has its content.
    package func note(_ message: String) {
        if !isJSON { Console.note(message) }
    }

    /// Returns one of many results as a line for an ``OutputStream``.
    package func line(
        json: @autoclosure () -> JSON, text: @autoclosure () -> String
    ) -> [UInt8] {
        (isJSON ? json().bytes : Array(text().utf8)) + [UInt8(ascii: "\n")]
    }
}

/// An item of a list that a command prints as a table or as JSON.
package protocol ListRow: Encodable {
    /// The titles of the columns.
    static var header: [String] { get }
    /// A text for each column of the header.
    var cells: [String] { get }
}

extension Array where Element: ListRow {
    /// The list for a person.
    package var table: TextTable { TextTable(header: Element.header, rows: map(\.cells)) }
}

extension TextTable {
    /// An object for each row, whose fields have the names of the columns.
    package var records: [[String: String]] {
        rows.map { Dictionary(uniqueKeysWithValues: zip(header, $0)) }
    }
}
