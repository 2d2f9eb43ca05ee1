internal import Configuration
internal import TenonCore
internal import TenonSecurity
internal import TenonText

/// The type of a setting's value.
package enum SettingKind: Sendable {
    case text
    case integer
    /// A number of bytes: a whole number, or a number with a unit, as in `256MiB`.
    case size
    case flag
}

/// Reads settings from the flags, the environment and a file, in this order. An invalid value is an
/// error, never a reason to use the default.
struct SettingReader {
    /// The flags and the environment.
    private let reader: ConfigReader
    private let file: (path: String, fields: JSONField.Object)?

    init(
        flags: [String: String], file: String?, kinds: [(name: String, kind: SettingKind)]
    ) throws(SettingError) {
        var values: [AbsoluteConfigKey: ConfigValue] = [:]
        for (key, text) in flags {
            guard let kind = kinds.first(where: { $0.name == key })?.kind else {
                throw SettingError(setting: key, problem: "there is no such setting")
            }
            values[AbsoluteConfigKey([key])] = try SettingReader.value(text, kind, of: key)
        }
        let providers: [any ConfigProvider] = [
            InMemoryProvider(name: "flags", values: values),
            EnvironmentVariablesProvider().prefixKeys(with: ["tenon"]),
        ]
        reader = ConfigReader(providers: providers)
        self.file = try file.map { path throws(SettingError) in
            (path, try Self.fields(at: path, names: kinds.map(\.name)))
        }
    }

    private static func fields(at path: String, names: [String]) throws(SettingError)
        -> JSONField.Object
    {
        let bytes: Bytes
        do {
            bytes = try PrivateFile(path: path).read()
        } catch {
            throw SettingError(setting: "config", problem: "\(error)")
        }
        let fields: (known: JSONField.Object, others: [JSONField.Unknown])
        do {
            fields = try JSONFile.parse(written: bytes.array).object(of: names)
        } catch {
            throw SettingError(setting: "config", problem: "\(path): \(error)")
        }
        guard let unknown = fields.others.first else { return fields.known }
        throw SettingError(setting: "config", problem: "\(path): \(unknown)")
    }

    private static func value(
        _ text: String, _ kind: SettingKind, of key: String
    ) throws(SettingError) -> ConfigValue {
        switch kind {
        case .text: return ConfigValue(.string(text), isSecret: false)
        case .integer:
            guard let number = Int(text) else {
                throw SettingError(setting: key, problem: "\"\(text)\" is no whole number")
            }
            return ConfigValue(.int(number), isSecret: false)
        case .size: return ConfigValue(.int(try size(text, of: key)), isSecret: false)
        case .flag:
            guard let flag = Bool(text) else {
                throw SettingError(setting: key, problem: "\"\(text)\" is not true or false")
            }
            return ConfigValue(.bool(flag), isSecret: false)
        }
    }

    private static func size(_ text: String, of key: String) throws(SettingError) -> Int {
        if let number = Int(text) ?? ByteSize.bytes(of: text).flatMap(Int.init(exactly:)) {
            return number
        }
        throw SettingError(
            setting: key, problem: "\"\(text)\" is no size: give bytes, or a size as in 256MiB")
    }

    func required(_ key: String) async throws(SettingError) -> String {
        guard let value = try await text(key), !value.isEmpty else {
            let variable = "TENON_" + String(key.uppercased().map { $0 == "-" ? "_" : $0 })
            throw SettingError(
                setting: key,
                problem: "is missing: give --\(key) or \(variable), or set it in the file")
        }
        return value
    }

    func text(_ key: String) async throws(SettingError) -> String? {
        try await value(of: key, "a text", { try await reader.fetchString(forKey: $0) }) {
            try $0.text()
        }
    }

    func integer(_ key: String) async throws(SettingError) -> Int? {
        try await value(of: key, "a whole number", { try await reader.fetchInt(forKey: $0) }) {
            try $0.integer()
        }
    }

    func flag(_ key: String) async throws(SettingError) -> Bool? {
        try await value(of: key, "true or false", { try await reader.fetchBool(forKey: $0) }) {
            try $0.flag()
        }
    }

    func size(_ key: String) async throws(SettingError) -> Int? {
        if let number = try? await integer(key) { return number }
        guard let text = try await text(key) else { return nil }
        return try SettingReader.size(text, of: key)
    }

    /// Returns a length of time, in whole milliseconds.
    func time(_ key: String) async throws(SettingError) -> TimeSpan? {
        guard let text = try await text(key) else { return nil }
        return .milliseconds(try ServeSettings.milliseconds(text, setting: key))
    }

    /// Returns the value of a flag or a variable, or else that of the file.
    ///
    /// The `fetch…` calls throw for a value that does not convert. The plain getters would hide the
    /// error.
    private func value<Value>(
        of key: String, _ kind: String, _ fetch: (ConfigKey) async throws -> Value?,
        fromFile read: (JSONField) throws -> Value
    ) async throws(SettingError) -> Value? {
        do {
            if let value = try await fetch(ConfigKey([key])) { return value }
        } catch {
            throw SettingError(setting: key, problem: "must be \(kind): \(error)")
        }
        guard let file, let field = file.fields[key] else { return nil }
        do {
            return try read(field)
        } catch {
            throw SettingError(setting: key, problem: "\(file.path): \(error)")
        }
    }
}
