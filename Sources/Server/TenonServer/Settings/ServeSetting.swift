import TenonCore
package import TenonText

/// A setting of `tenon serve`: a row of the table ``all``.
///
/// A row gives the flag `--log-level`, the variable `TENON_LOG_LEVEL`, the key `"log-level"` in the
/// file of `--config`, and the line in the help.
package struct ServeSetting: Sendable {
    /// The type of a setting's value.
    package enum Kind: Sendable {
        case text
        case integer
        /// A number of bytes: a whole number, or a number with a unit, as in `256MiB`.
        case size
        case flag
    }

    /// Stores a value. The text of its error follows the name of the setting.
    typealias Store<Value> = @Sendable (inout ServeSettings, Value) throws -> Void

    /// The upper bound of all sizes, 1 PiB. Sums of larger numbers could overflow.
    private static let bytesMax = 1 << 50

    package let name: String
    package let kind: Kind
    package let help: String
    /// Whether a node cannot start without the setting.
    private(set) var isRequired = false
    /// Parses and stores the text of a flag, of a variable, or of a value in the file.
    let store: Store<String>

    /// The name of the environment variable.
    package var variable: String { "TENON_" + name.uppercased().replacing("-", with: "_") }

    /// The error for a node that needs this setting.
    var missing: SettingError {
        SettingError(
            setting: name,
            problem: "is missing: give --\(name) or \(variable), or set it in the file")
    }

    /// Returns the value of a field in a file, which must have the kind of this setting.
    package func value(of field: JSONField) throws(JSONError) -> JSON {
        switch kind {
        case .text: .string(try field.text())
        case .integer: .integer(try field.integer(Int.self))
        case .size: .string(try field.textOrNumber())
        case .flag: .bool(try field.flag())
        }
    }
}

// MARK: The forms of rows

extension ServeSetting {
    static func text(_ name: String, _ help: String, store: @escaping Store<String>) -> Self {
        Self(name: name, kind: .text, help: help, store: store)
    }

    static func required(_ name: String, _ help: String, store: @escaping Store<String>) -> Self {
        Self(name: name, kind: .text, help: help, isRequired: true, store: store)
    }

    static func time(_ name: String, _ help: String, store: @escaping Store<TimeSpan>) -> Self {
        text(name, help) { try store(&$0, time($1)) }
    }

    static func flag(_ name: String, _ help: String, store: @escaping Store<Bool>) -> Self {
        Self(name: name, kind: .flag, help: help) { settings, text in
            switch text.lowercased() {
            case "true", "yes", "1": try store(&settings, true)
            case "false", "no", "0": try store(&settings, false)
            default: throw InputError("\"\(text)\" is not true or false")
            }
        }
    }

    static func integer(
        _ name: String, in range: ClosedRange<Int> = .min ... .max, _ help: String,
        store: @escaping Store<Int>
    ) -> Self {
        Self(name: name, kind: .integer, help: help) { settings, text in
            guard let number = Int(text) else { throw InputError("\"\(text)\" is no whole number") }
            guard range.contains(number) else {
                throw InputError(
                    "\(number) is not between \(range.lowerBound) and \(range.upperBound): "
                        + "correct it, or leave it out")
            }
            try store(&settings, number)
        }
    }

    static func size(
        _ name: String, from least: Int = 0, _ help: String, store: @escaping Store<Int>
    ) -> Self {
        Self(name: name, kind: .size, help: help) { settings, text in
            guard let bytes = Int(text) ?? ByteSize.bytes(of: text).flatMap(Int.init(exactly:))
            else { throw InputError("\"\(text)\" is no size: give bytes, or a size as in 256MiB") }
            guard (least...bytesMax).contains(bytes) else {
                throw InputError("\(bytes) is not between \(least) and 2^50")
            }
            try store(&settings, bytes)
        }
    }

    /// Parses a duration, such as `500ms`, `60s`, `5m` or `2h`.
    static func time(_ text: String) throws(InputError) -> TimeSpan {
        guard let span = TimeSpan(text: text) else {
            throw InputError("\"\(text)\" is no length of time: write 500ms, 60s, 5m or 2h")
        }
        return span
    }
}

/// A missing or invalid setting. `problem` tells the user how to correct the setting.
package struct SettingError: Error, Hashable, Sendable, CustomStringConvertible {
    package var setting: String
    package var problem: String

    package init(setting: String, problem: String) {
        self.setting = setting
        self.problem = problem
    }

    package var description: String { "\(setting): \(problem)" }
}
