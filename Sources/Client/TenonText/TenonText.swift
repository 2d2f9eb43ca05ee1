// # TenonText
//
// ## Purpose
//
// This module converts values to text for people and scripts, and reads such text. The commands,
// settings, reports and history files use these forms, so that equal values look equal everywhere.
//
//     UTF-8 bytes ─▶ JSONParser.parse ─▶ JSON ─▶ text, bytes
//     "1.5m"      ─▶ TimeSpan(text:)  ─▶ TimeSpan ─▶ text ─▶ "90s"
//     "64MiB"     ─▶ ByteSize.bytes   ─▶ 67108864 ─▶ ByteSize.text ─▶ "64MiB"
//
// ## Inputs
//
// - Lines and files with JSON, and options such as `--retention 1h`.
// - Times, versions, sizes and bytes of the other modules.
//
// ## Outputs
//
// - Text for values.
// - Values for text; nil or a `JSONError` if the text is invalid.
//
// ## Invariants
//
// - JSON keeps the digits of numbers and the order of members. So 64-bit numbers lose no digits.
// - The JSON parser is strict, and limits the depth and the width of a value. So no input can
//   exhaust the stack.
// - Bytes that are not UTF-8 become base64, and the name of their member then ends with "64".
//
// ## Where to read first
//
// - `JSON/JSON.swift`: a JSON value, and its text.
// - `JSON/JSONParser.swift`: the parser and its limits.
// - `JSON/JSONFile.swift` and `JSON/JSONField.swift`: the reader of files that people write.
// - `TerminalText.swift`: the escapes for users' text on terminals and in logs.
// - `TimeSpan+Text.swift` and `ByteSize.swift`: the units of options.

/// The reason why a command or a request cannot use its input.
package struct InputError: Error, CustomStringConvertible {
    package let description: String
    /// Whether the text names an option that can read the input, so that no other advice is needed.
    package private(set) var namesOption = false

    package init(_ description: String) { self.description = description }

    package init(namingOption description: String) {
        self.description = description
        namesOption = true
    }
}
