package import TenonClient
package import TenonCore
package import TenonDispatch
import TenonSecurity
package import TenonText

/// A valid request for a lock, from `tenon pipe` or to `/v1/lock`.
///
/// As in `Keyspace.withLock`, a lock is a key that expires, and its value names the holder. No other
/// state exists, so any process can renew or release the lock.
package struct JSONLock: Sendable {
    /// The `op` of the request.
    package enum Verb: String, Sendable {
        case lock, renew, unlock

        /// The fields that the request has beside its key.
        package var fields: [String] {
            [self == .lock ? "waitMs" : "holder"] + (self == .unlock ? [] : ["leaseMs"])
        }
    }

    private enum Step {
        case acquire(wait: TimeSpan)
        case renew(holder: Bytes)
        case release(holder: Bytes)
    }

    private static let leaseMillisecondsDefault = 10_000
    /// Half of the time for which a tablet accepts an idempotency key.
    private static let waitMillisecondsMax = 300_000
    private static let lost = TenonError(
        .lockLost, .notApplied,
        "the lock has expired or was released: stop its work, and acquire it with a new request")

    private let key: Bytes
    private let step: Step
    private let lease: TimeSpan
    private let namesLease: Bool
    let timeout: Duration

    /// Reads the ``Verb/fields`` and the timeout.
    package init(_ verb: Verb, key: Bytes, _ json: JSON, defaultTimeout: Duration? = nil)
        throws(InputError)
    {
        self.key = key
        step = try Self.step(verb, json)
        timeout = try JSONRequest.timeout(in: json, or: defaultTimeout)
        lease = .milliseconds(
            try json.count("leaseMs", 1_000...Limits.lifetimeMax.wholeMilliseconds)
                ?? Self.leaseMillisecondsDefault)
        namesLease = json["leaseMs"] != nil
    }

    private static func step(_ verb: Verb, _ json: JSON) throws(InputError) -> Step {
        if verb == .lock {
            let wait = try json.count("waitMs", 0...waitMillisecondsMax) ?? 0
            return .acquire(wait: .milliseconds(wait))
        }
        guard case .string(let holder) = json["holder"], !holder.isEmpty else {
            throw InputError("the holder is missing: take it from the answer to the acquisition")
        }
        return verb == .renew ? .renew(holder: Bytes(holder)) : .release(holder: Bytes(holder))
    }

    /// The write that an idempotency key stands for. A repetition may have another lease and wait.
    package var write: Operation? {
        switch step {
        case .acquire: .putExpiring(key: key, value: Bytes(), lifetime: .zero)
        case .renew: nil
        case .release(let holder): .delete(key: key, condition: .value(holder))
        }
    }

    /// Runs the request. `keys` has no context, because a renewal must never get an old outcome.
    package func run(on keys: Keyspace, _ context: CallContext) async throws(TenonError) -> JSON {
        do throws(TenonError) {
            switch step {
            case .acquire(let wait): return try await acquire(on: keys, context, wait: wait)
            case .renew(let holder):
                if !namesLease { try await requireNoLongerLease(of: holder, on: keys) }
                try await renew(for: holder, on: keys)
            case .release(let holder):
                try await keys.with(context).delete(key, if: .value(holder), timeout: timeout)
            }
            return ["ok": true]
        } catch {
            if isRefusal(error) {
                throw TenonError(.conflict, .notApplied, error.message + ": wait with waitMs")
            }
            throw error.kind == .conditionFailed ? Self.lost : error
        }
    }

    /// Whether `error` says that another process holds the lock.
    package func isRefusal(_ error: TenonError) -> Bool {
        guard case .acquire = step else { return false }
        return error.kind == .conflict && error.outcome == .notApplied
    }

    private func acquire(on keys: Keyspace, _ context: CallContext, wait: TimeSpan)
        async throws(TenonError) -> JSON
    {
        // All readers of the key see the holder, so the holder must not reveal the session.
        let seed = context.session.map { Bytes($0.client.description) } ?? .random(count: 16)
        let holder = seed.sha256[0..<16].hexadecimalText
        let start = keys.now
        let (lock, takenAt) = try await keys.with(context).acquire(
            key, as: Bytes(holder), lease: lease, until: start + wait, timeout: timeout)
        do throws(TenonError) {
            // An earlier request may have taken the lock, whose lease may have ended since then.
            if context.session != nil { try await renew(for: lock.value, on: keys) }
        } catch {
            guard error.kind != .conditionFailed else { throw error }
            throw TenonError(error.kind, .unknown, error.message)
        }
        return [
            "ok": true, "holder": .string(holder), "token": .string("\(lock.token.rawValue)"),
            "leaseMs": .integer(lease.wholeMilliseconds),
            "waitedMs": .integer(takenAt.since(start).wholeMilliseconds),
        ]
    }

    /// Refuses to cut a lease to the default. Its holder would work on after the lock's end.
    private func requireNoLongerLease(of holder: Bytes, on keys: Keyspace) async throws(TenonError)
    {
        let lock = try await keys.readWithLifetime(key, staleness: .none, timeout: timeout).value
        guard lock?.stored.bytes == holder, let left = lock?.expiresIn,
            left > .milliseconds(lease.wholeMilliseconds)
        else { return }
        throw TenonError(
            .invalid, .notApplied,
            "the lock lasts longer than the default lease of \(lease.wholeMilliseconds) ms: "
                + "renew it with its leaseMs")
    }

    private func renew(for holder: Bytes, on keys: Keyspace) async throws(TenonError) {
        _ = try await keys.write(key, holder, lifetime: lease, if: .value(holder), timeout: timeout)
    }
}
