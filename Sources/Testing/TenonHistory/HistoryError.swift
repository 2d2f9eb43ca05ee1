import TenonText

/// The reason why a file is not a valid history.
package enum HistoryError: Error, Hashable, Sendable {
    /// A line is not JSON. The text is the parser's reason.
    case notJSON(String)
    /// A line has another JSON value than an object.
    case notObject
    /// A line has more than ``HistoryFile/lineBytesMax`` bytes.
    case tooLong(bytes: Int)
    /// A field is missing or has an invalid value. The text is the name of the field.
    case field(String)
    /// An object has two fields with this name.
    case repeated(String)
    /// An error in a line of the file. The first line has the number 1.
    indirect case line(Int, HistoryError)

    /// Finds the cause for which `JSONDecoder` has refused a line.
    init(decoding error: any Error, of line: ArraySlice<UInt8>) {
        // The decoder gives no reason for a syntax error, so the parser reads the line again.
        do throws(JSONError) {
            _ = try JSONParser.parse(line)
        } catch {
            self = .notJSON(error.description)
            return
        }
        let path: [any CodingKey] =
            switch error as? Swift.DecodingError {
            case .keyNotFound(let key, _): [key]
            case .typeMismatch(_, let context), .valueNotFound(_, let context),
                .dataCorrupted(let context):
                context.codingPath
            default: []
            }
        self = path.last { $0.intValue == nil }.map { .field($0.stringValue) } ?? .notObject
    }
}

extension HistoryError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .notJSON(let reason): "not JSON: \(reason)"
        case .notObject: "not a JSON object"
        case .tooLong(let bytes):
            "\(bytes) bytes; a line has at most \(HistoryFile.lineBytesMax)"
        case .field(let name): "the field \"\(name)\" is missing or wrong"
        case .repeated(let name): "the field \"\(name)\" stands twice"
        case .line(let number, let error): "line \(number): \(error)"
        }
    }
}
