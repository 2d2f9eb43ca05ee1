/// A client's put without a condition, or its transaction, as offsets into the encoded command.
///
/// Most commands have one of these forms, with a session and no further fields. The type counts no
/// references, so it is much cheaper than a ``CommandHeader`` and an ``Operation``.
package struct PlainWrite: Sendable {
    package enum Form: Sendable {
        case put(key: Range<Int>, value: Range<Int>)
        /// The body is not checked yet.
        case transaction(body: Range<Int>)
    }

    package let form: Form
    /// The offset of the command.
    private let start: Int

    /// The size of the kind and the flags, behind which the session lies.
    private static let leadBytes = 2

    /// Decodes the command at `range`. Returns nil for any other command, and for damage.
    package init?(_ buffer: borrowing [UInt8], in range: Range<Int>) {
        let bytes = buffer.span
        let body = range.lowerBound + Self.leadBytes + Session.encodedBytes
        guard body < range.upperBound, bytes[range.lowerBound + 1] == Command.sessionFlag else {
            return nil
        }
        start = range.lowerBound
        if bytes[start] == CommandKind.transaction.rawValue {
            form = .transaction(body: body..<range.upperBound)
            return
        }
        guard bytes[start] == CommandKind.put.rawValue, bytes[body] == 0,
            let key = bytes.field(at: body + 1, before: range.upperBound),
            let value = bytes.field(at: key.upperBound, before: range.upperBound),
            key.count <= Limits.keyBytesMax, value.count <= Limits.valueBytesMax,
            value.upperBound == range.upperBound
        else { return nil }
        form = .put(key: key, value: value)
    }

    /// Decodes the session. `buffer` is that of the initialiser.
    package func session(in buffer: [UInt8]) -> Session {
        let first = start + Self.leadBytes
        var reader = ByteReader(buffer, in: first..<first + Session.encodedBytes)
        do {
            return try Session(from: &reader)
        } catch {
            preconditionFailure("a session of checked length cannot be read: \(error)")
        }
    }
}
