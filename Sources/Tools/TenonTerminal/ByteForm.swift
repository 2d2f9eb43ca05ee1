import ArgumentParser
package import TenonCore
package import TenonText

/// The form of keys and values in arguments and output.
package struct ByteForm: ParsableArguments {
    @Flag(name: .customLong("base64"), help: "Read and print keys and values in base64.")
    package var isBase64 = false

    package init() {}

    /// The bytes of an argument.
    package func bytes(of text: String, _ what: String) throws -> Bytes {
        guard isBase64 else { return Bytes(text) }
        guard let bytes = Base64.decode(text) else {
            throw ValidationError("The \(what) is not valid base64.")
        }
        return bytes
    }

    /// The printed form of bytes.
    package func text(of bytes: Bytes, _ what: String) throws(InputError) -> String {
        if isBase64 { return Base64.encode(bytes) }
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
