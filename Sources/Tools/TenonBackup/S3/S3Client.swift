import Synchronization
import TenonCore
import TenonText

/// Brings requests to a bucket: signs them, follows redirects, and repeats them after failures.
final class S3Client: Sendable {
    /// A failure that no repetition cures.
    private struct Lasting: Error {
        var kind = BackupError.Kind.target
        var problem: String
    }

    /// The time for which a request is repeated.
    private static let patience = Duration.seconds(300)
    /// The patience before the first sign that the settings are right, so that a typo shows soon.
    private static let firstPatience = Duration.seconds(3)
    /// The bound of the random pause doubles from the first value to the second.
    private static let pauseBounds = Duration.milliseconds(100)...Duration.seconds(20)
    /// The time between two warnings about repetitions.
    private static let warningInterval = Duration.seconds(10)
    private static let redirectsMax = 5

    private let transport: any WebTransport
    private let credentials: S3Credentials
    private let address: Locked<S3Address>
    private let warn: @Sendable (String) -> Void
    private let warnedAt = Locked<ContinuousClock.Instant?>(nil)
    /// Whether the store has ever answered without rejecting the key.
    private let hasAnswered = Atomic(false)

    init(
        _ address: S3Address, _ credentials: S3Credentials, over transport: any WebTransport,
        warn: @escaping @Sendable (String) -> Void
    ) {
        self.address = Locked(address)
        (self.credentials, self.transport, self.warn) = (credentials, transport, warn)
    }

    /// Sends a request whose path is relative to the bucket.
    ///
    /// - Parameters:
    ///   - subject: the file or folder, for messages.
    ///   - codes: the errors of S3 that count as answers.
    ///   - decode: reads the answer. If it throws, the request is repeated.
    func send<Value>(
        _ request: WebRequest, about subject: String, allowing codes: [String] = [],
        decode: (WebAnswer) throws -> Value
    ) async throws -> Value {
        func message(_ problem: String) -> String {
            "\(request.method) \(subject) at \(address.withLock { $0.origin.authority }): \(problem)"
        }
        let begin = await transport.now
        var bound = Self.pauseBounds.lowerBound
        while true {
            do {
                return try decode(await attempt(request, allowing: codes))
            } catch let error as Lasting {
                throw BackupError(error.kind, message(error.problem))
            } catch {
                try Task.checkCancellation()
                let now = await transport.now
                let patience =
                    hasAnswered.load(ordering: .relaxed) ? Self.patience : Self.firstPatience
                guard now < begin + patience else {
                    throw BackupError(.target, message("\(error)"))
                }
                if takeWarning(at: now, since: begin) { warn(message("\(error); trying again")) }
            }
            try await transport.pause(for: bound * Double.random(in: 0.25...1))
            bound = min(bound * 2, Self.pauseBounds.upperBound)
        }
    }

    /// Returns whether a warning is due, and starts the next interval if so.
    private func takeWarning(at now: ContinuousClock.Instant, since begin: ContinuousClock.Instant)
        -> Bool
    {
        warnedAt.withLock { warnedAt in
            guard max(begin, warnedAt ?? begin) + Self.warningInterval <= now else { return false }
            warnedAt = now
            return true
        }
    }

    private func attempt(_ unsigned: WebRequest, allowing codes: [String]) async throws -> WebAnswer
    {
        let key = try await credentials.key { [transport] in await transport.now }
        var place = address.withLock { $0 }
        var detour: (origin: WebOrigin, path: String)?
        for _ in 0...Self.redirectsMax {
            let (origin, path) = detour ?? (place.origin, place.path(of: unsigned.path))
            var request = unsigned
            (request.path, request.headers["host"]) = (path, origin.authority)
            let answer = try await transport.send(
                S3Signature(key: key, region: place.region).signed(request, at: .now), to: origin)
            let failure = answer.isSuccess ? nil : S3Failure(answer)
            if let failure, failure.rejectsKey { throw await rejection(of: key, failure) }
            guard let failure, !codes.contains(failure.code) else {
                hasAnswered.store(true, ordering: .relaxed)
                return answer
            }
            let corrected = place.corrected(after: failure)
            if let corrected {
                place = corrected
                address.withLock { $0 = corrected }
            }
            detour = failure.location.flatMap {
                $0.hasPrefix("/") ? (origin, $0) : WebOrigin.split($0)
            }
            if detour?.path == "" { detour?.path = "/" }
            guard detour.map({ place.allowsRedirect(to: $0.origin) }) ?? (corrected != nil) else {
                throw error(for: failure)
            }
        }
        throw Lasting(problem: "over \(Self.redirectsMax) redirects: check AWS_ENDPOINT_URL")
    }

    private func error(for failure: S3Failure) -> any Error {
        hasAnswered.store(true, ordering: .relaxed)
        return failure.isPassing
            ? BackupError(.target, "\(failure)") : Lasting(problem: "\(failure)")
    }

    private func rejection(of key: S3Key, _ failure: S3Failure) async -> any Error {
        guard credentials.canChange else {
            return Lasting(
                kind: .refused,
                problem:
                    "\(failure); set a valid key, or use a credentials file or credential_process")
        }
        await credentials.discard(key)
        return BackupError(.target, "\(failure); renew the key of the profile")
    }
}
