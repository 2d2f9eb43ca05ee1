import ArgumentParser
package import TenonClient
package import TenonCore
package import TenonText

/// The form of keys and values in arguments and output.
package struct ByteForm: ParsableArguments {
    @Flag(name: .customLong("base64"), help: "Read and print keys and values in base64.")
    package var isBase64 = false
    @OptionGroup var keys: KeyForm

    package init() {}

    /// The bytes of a key in an argument.
    package func key(_ text: String, _ what: String) throws -> Bytes {
        try prefix(text, what).tenonBytes
    }

    /// The prefix in an argument. A tuple selects the keys that begin with its whole parts.
    package func prefix(_ text: String, _ what: String = "prefix") throws -> any BytesConvertible {
        try isBase64 && keys.tuples != true ? bytes(of: text, what) : keys.key(text, what)
    }

    /// The bytes of a value in an argument.
    package func bytes(of text: String, _ what: String) throws -> Bytes {
        guard isBase64 else { return Bytes(text) }
        guard let bytes = Base64.decode(text) else {
            throw ValidationError("The \(what) is not valid base64.")
        }
        return bytes
    }

    /// The printed form of a key or a value. The values of indexes are tuples, too.
    package func text(of bytes: Bytes, _ what: String) throws(InputError) -> String {
        if isBase64 { return Base64.encode(bytes) }
        if keys.tuples == true, !bytes.isEmpty, bytes[0] < 0x20 || bytes.text == nil,
            let tuple = try? TupleKey(bytes: bytes)
        {
            return tuple.description
        }
        guard let text = bytes.text else {
            throw InputError("the \(what) is not UTF-8: use --base64 or --json")
        }
        return text
    }

    /// The printed form of bytes in output that has no escapes of its own. On a terminal, it has
    /// no tabs and line feeds.
    package func field(of bytes: Bytes, _ what: String) throws(InputError) -> String {
        Console.field(try text(of: bytes, what))
    }
}
