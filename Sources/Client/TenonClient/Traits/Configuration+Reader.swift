#if Configuration
    public import Configuration
    internal import TenonCore
    internal import TenonText

    extension TenonClient.Configuration {
        /// Reads the settings that `reader` has. The others keep their defaults.
        ///
        /// Each key is the name of a property, or `token` for ``useToken(_:)``. A duration is a text
        /// with a unit, such as `500ms` or `5s`. See <doc:SwiftServers>.
        ///
        /// - Throws: ``TenonError/Kind/invalid`` with the name of a setting that cannot be read, or
        ///   whose value is invalid.
        public init(reader: ConfigReader) async throws {
            self.init()
            let durations: KeyValuePairs<String, WritableKeyPath<Self, Duration>> = [
                "timeout": \.timeout, "connectTimeout": \.connectTimeout,
                "silenceBound": \.silenceBound, "retryPauseMin": \.retryPauseMin,
                "retryPauseMax": \.retryPauseMax,
            ]
            for (name, path) in durations {
                if let duration = try await reader.duration(name) { self[keyPath: path] = duration }
            }
            locality = try await reader.text("locality") ?? locality
            certificates = try await reader.text("certificates")
            callsInFlightMax = try await reader.number("callsInFlightMax") ?? callsInFlightMax
            bytesInFlightMax = try await reader.number("bytesInFlightMax") ?? bytesInFlightMax
            isInsecure = try await reader.flag("isInsecure") ?? isInsecure
            if let token = try await reader.text("token", isSecret: true) { useToken(token) }
            try validate()
        }
    }

    extension Endpoint {
        /// Reads the list `endpoints`, which a variable of the environment separates by commas.
        ///
        /// - Throws: ``TenonError/Kind/invalid`` for a missing or empty list, or an invalid endpoint.
        public static func list(reader: ConfigReader) async throws -> [Endpoint] {
            let texts = try await reader.setting("endpoints", "a list of texts") {
                try await reader.fetchStringArray(forKey: $0)
            }
            guard let texts, !texts.isEmpty else {
                throw TenonError(
                    .invalid, .notApplied,
                    "the setting endpoints is missing: name at least one node as HOST:PORT")
            }
            return try texts.map { try Endpoint($0) }
        }
    }

    /// The `fetch…` calls throw for a value that does not convert. The plain getters would return nil.
    extension ConfigReader {
        fileprivate func text(_ name: String, isSecret: Bool = false) async throws -> String? {
            try await setting(name, "a text") {
                try await fetchString(forKey: $0, isSecret: isSecret)
            }
        }

        fileprivate func number(_ name: String) async throws -> Int? {
            try await setting(name, "a whole number") { try await fetchInt(forKey: $0) }
        }

        fileprivate func flag(_ name: String) async throws -> Bool? {
            try await setting(name, "true or false") { try await fetchBool(forKey: $0) }
        }

        fileprivate func duration(_ name: String) async throws -> Duration? {
            guard let text = try await text(name) else { return nil }
            guard let span = TimeSpan(text: text) else {
                throw TenonError(
                    .invalid, .notApplied,
                    "the setting \(name) has the invalid value \(text): write 500ms or 5s")
            }
            return .nanoseconds(span.nanoseconds)
        }

        fileprivate func setting<Value>(
            _ name: String, _ kind: String, _ fetch: (ConfigKey) async throws -> Value?
        ) async throws -> Value? {
            do {
                return try await fetch(ConfigKey([name]))
            } catch {
                throw TenonError(
                    .invalid, .notApplied, "the setting \(name) cannot be read as \(kind): \(error)"
                )
            }
        }
    }
#endif
