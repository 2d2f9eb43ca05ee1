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

    package let session: Session
    package let form: Form

    /// Decodes the command at `range`. Returns nil for any other command, and for damage.
    package init?(_ buffer: borrowing [UInt8], in range: Range<Int>) {
        var reader = ByteReader(copy buffer, in: range)
        do throws(DecodingError) {
            let kind = try reader.uint8()
            guard try reader.uint8() == Command.sessionFlag else { return nil }
            session = try Session(from: &reader)
            if kind == CommandKind.transaction.rawValue {
                form = .transaction(body: reader.position..<range.upperBound)
                return
            }
            guard kind == CommandKind.put.rawValue, try reader.uint8() == 0 else { return nil }
            let key = try reader.field(atMost: Limits.keyBytesMax)
            let value = try reader.field(atMost: Limits.valueBytesMax)
            try reader.finish()
            form = .put(key: key, value: value)
        } catch {
            return nil
        }
    }
}
