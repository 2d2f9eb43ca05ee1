import FoundationEssentials
import TenonCore
import TenonText

/// The key that signs requests.
struct S3Key: Hashable, Sendable {
    var id: String
    var secret: Secret
    var sessionToken: Secret?
    var expiresAt = WallTime.never
}

/// Provides the present key: from the variables, the credentials file, or `credential_process`.
actor S3Credentials {
    /// The answer of a `credential_process`.
    ///
    /// Source: AWS CLI user guide, "Sourcing credentials with an external process".
    private struct Output: Decodable {
        enum CodingKeys: String, CodingKey {
            case version = "Version"
            case id = "AccessKeyId"
            case secret = "SecretAccessKey"
            case token = "SessionToken"
            case expiration = "Expiration"
        }

        var version: Int
        var id: String
        var secret: String
        var token: String?
        var expiration: String?
    }

    /// The time after which a key is loaded again, if it has no end or is near its end.
    private static let reloadInterval = Duration.seconds(60)
    /// The time before its end at which a key is replaced.
    private static let margin = TimeSpan.seconds(300)

    private let settings: S3Settings
    private var cached: (key: S3Key, loadedAt: ContinuousClock.Instant)?
    /// The load that all waiting requests share.
    private var loading: Task<S3Key, any Error>?

    init(_ settings: S3Settings) { self.settings = settings }

    /// Whether another key can appear while this process runs.
    nonisolated var canChange: Bool { !settings.hasKeyInVariables }

    /// Returns a key. If no new key is available, the old key serves until the store rejects it.
    func key(clock: @Sendable () async -> ContinuousClock.Instant) async throws -> S3Key {
        let now = await clock()
        if let (key, loadedAt) = cached {
            let lasts =
                key.expiresAt != .never && WallTime.now.later(by: Self.margin) < key.expiresAt
            if lasts || now < loadedAt + Self.reloadInterval { return key }
        }
        let task = loading ?? Task { [settings] in try await S3Credentials.load(settings) }
        loading = task
        let result = await task.result
        // A load can take the whole interval, so the interval begins after the load.
        let loadedAt = await clock()
        if loading == task { loading = nil }
        let key = try (try? result.get()) ?? cached?.key ?? result.get()
        cached = (key, loadedAt)
        return key
    }

    /// Forgets a key that the store has rejected.
    func discard(_ key: S3Key) {
        if cached?.key == key { cached = nil }
    }

    private static func load(_ settings: S3Settings) async throws -> S3Key {
        if let id = settings.variable("ACCESS_KEY_ID"),
            let secret = settings.variable("SECRET_ACCESS_KEY")
        {
            return key(id, secret, settings.variable("SESSION_TOKEN"))
        }
        let profile = try settings.readProfile()
        if let id = profile["aws_access_key_id"], let secret = profile["aws_secret_access_key"] {
            return key(id, secret, profile["aws_session_token"])
        }
        guard let command = profile["credential_process"] else {
            throw BackupError(
                .target,
                "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a key or a "
                    + "credential_process in the profile \(settings.profileName) in ~/.aws")
        }
        let bytes = try await CredentialProcess(command, environment: settings.environment).output()
        // The error must not quote the output, which contains secrets.
        guard let output = try? JSONDecoder().decode(Output.self, from: Data(bytes)),
            output.version == 1
        else {
            throw BackupError(
                .target,
                "credential_process must print JSON with Version 1, AccessKeyId and SecretAccessKey"
            )
        }
        var key = key(output.id, output.secret, output.token)
        key.expiresAt = output.expiration.flatMap(Timestamp.init(moment:))?.wallTime ?? .never
        return key
    }

    private static func key(_ id: String, _ secret: String, _ token: String?) -> S3Key {
        S3Key(
            id: id, secret: Secret(Bytes(secret)),
            sessionToken: token.flatMap { $0.isEmpty ? nil : Secret(Bytes($0)) })
    }
}
