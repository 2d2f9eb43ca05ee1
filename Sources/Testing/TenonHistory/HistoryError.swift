/// The reason why a file is not a valid history.
package enum HistoryError: Error, Hashable, Sendable {
    /// A line is not JSON. The text is the parser's reason.
    case notJSON(String)
    /// A line has more than ``HistoryFile/lineBytesMax`` bytes.
    case tooLong(bytes: Int)
    /// A field is missing or has an invalid value. The text is the name of the field.
    case field(String)
    /// An error in a line of the file. The first line has the number 1.
    indirect case line(Int, HistoryError)
}

extension HistoryError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .notJSON(let reason): "not JSON: \(reason)"
        case .tooLong(let bytes):
            "\(bytes) bytes; a line has at most \(HistoryFile.lineBytesMax)"
        case .field(let name): "the field \"\(name)\" is missing or wrong"
        case .line(let number, let error): "line \(number): \(error)"
        }
    }
}
