import ArgumentParser
package import TenonClient
import TenonCore
import TenonText

/// The form of keys in arguments: text, or tuples as `tenon scan --tuples` prints them.
package struct KeyForm: ParsableArguments {
    @Flag(
        inversion: .prefixedNo,
        help: #"State whether keys are tuples, written as JSON arrays: ["entry", 17]."#)
    var tuples: Bool?

    package init() {}

    /// Returns the key or the prefix in an argument.
    ///
    /// A JSON array needs a flag. As text, it would silently select none of the meant keys.
    package func key(_ text: String, _ what: String) throws -> any BytesConvertible {
        switch (tuples, TupleKey(argument: text)) {
        case (true?, let tuple?): return tuple
        case (true?, nil):
            throw ValidationError(#"The \#(what) is no tuple: write it like '["entry", 17]'."#)
        case (nil, _?):
            throw ValidationError(
                "The \(what) can be a tuple or text: use --tuples or --no-tuples.")
        case (false?, _), (nil, nil): return Bytes(text)
        }
    }
}

extension TupleKey {
    /// Reads a JSON array of parts; nil for any other text.
    package init?(argument: some StringProtocol) {
        guard let json = try? JSONParser.parse(Array(argument.utf8)[...]) else { return nil }
        self.init(json: json)
    }
}
