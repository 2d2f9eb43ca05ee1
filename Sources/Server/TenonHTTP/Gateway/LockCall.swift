import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore
import TenonDispatch
import TenonRequests
import TenonSecurity
import TenonText

/// A request to `/v1/lock`. As in `Keyspace.withLock`, a lock is a key that expires, and its value
/// names the holder. The gateway keeps no state, so any node can renew or release the lock.
struct LockCall {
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
    private let timeout: Duration

    init(_ request: AdmittedRequest, key: Bytes) throws(Response) {
        let method = request.head.method
        let names = [method == .POST ? "waitMs" : "holder"] + (method == .DELETE ? [] : ["leaseMs"])
        let json = JSON.object(try request.target.members(allowing: names))
        self.key = key
        do throws(InputError) {
            step = try Self.step(method, json)
            timeout = try JSONRequest.timeout(in: json)
            lease = .milliseconds(
                try json.count("leaseMs", 1_000...Limits.lifetimeMax.wholeMilliseconds)
                    ?? Self.leaseMillisecondsDefault)
        } catch {
            throw .malformed(error.description)
        }
    }

    private static func step(_ method: HTTPMethod, _ json: JSON) throws(InputError) -> Step {
        if method == .POST {
            let wait = try json.count("waitMs", 0...waitMillisecondsMax) ?? 0
            return .acquire(wait: .milliseconds(wait))
        }
        guard case .string(let holder) = json["holder"], !holder.isEmpty else {
            throw InputError("the parameter holder is missing: take it from the answer to POST")
        }
        return method == .PUT ? .renew(holder: Bytes(holder)) : .release(holder: Bytes(holder))
    }

    /// The write that an idempotency key stands for. A repetition may have another lease and wait.
    var write: Operation? {
        switch step {
        case .acquire: .putExpiring(key: key, value: Bytes(), lifetime: .zero)
        case .renew: nil
        case .release(let holder): .delete(key: key, condition: .value(holder))
        }
    }

    /// Runs the request. `keys` has no context, because a renewal must never get an old outcome.
    func run(on keys: Keyspace, _ context: CallContext) async throws(TenonError) -> Response {
        do throws(TenonError) {
            switch step {
            case .acquire(let wait): return try await acquire(on: keys, context, wait: wait)
            case .renew(let holder): try await renew(for: holder, on: keys)
            case .release(let holder):
                try await keys.with(context).delete(key, if: .value(holder), timeout: timeout)
            }
            return Response(json: ["ok": true])
        } catch {
            if case .acquire = step, error.kind == .conflict, error.outcome == .notApplied {
                return Response(.locked, error: "conflict", error.message + ": wait with waitMs")
            }
            throw error.kind == .conditionFailed ? Self.lost : error
        }
    }

    private func acquire(on keys: Keyspace, _ context: CallContext, wait: TimeSpan)
        async throws(TenonError) -> Response
    {
        // All readers of the key see the holder, so the holder must not reveal the session.
        let seed = context.session.map { Bytes($0.client.description) } ?? .random(count: 16)
        let holder = seed.sha256[0..<16].hexadecimalText
        let start = Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds)
        let (lock, takenAt) = try await keys.with(context).acquire(
            key, as: Bytes(holder), lease: lease, until: start + wait, timeout: timeout)
        do throws(TenonError) {
            // An earlier request may have taken the lock, whose lease may have ended since then.
            if context.session != nil { try await renew(for: lock.value, on: keys) }
        } catch {
            guard error.kind != .conditionFailed else { throw error }
            throw TenonError(error.kind, .unknown, error.message)
        }
        return Response(json: [
            "ok": true, "holder": .string(holder), "token": .string("\(lock.token.rawValue)"),
            "leaseMs": .integer(lease.wholeMilliseconds),
            "waitedMs": .integer(takenAt.since(start).wholeMilliseconds),
        ])
    }

    private func renew(for holder: Bytes, on keys: Keyspace) async throws(TenonError) {
        _ = try await keys.write(key, holder, lifetime: lease, if: .value(holder), timeout: timeout)
    }
}
