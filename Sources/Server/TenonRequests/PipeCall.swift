package import TenonClient
import TenonCore
import TenonDispatch
package import TenonText
import TenonWire

/// A line of `tenon pipe` that gets one answer. Its fields can also name a lock and an idempotency
/// key, for which HTTP has a path and a header.
package struct PipeCall: Sendable {
    private enum Work {
        case data(JSONRequest)
        case lock(JSONLock)
    }

    private static let keyField = "idempotencyKey"

    /// Whether the call starts only after all earlier requests are answered.
    package let isToWait: Bool
    private let keyspace: String
    private let work: Work
    private let key: IdempotencyKey?

    /// Creates the call from a JSON object.
    package init(_ line: JSON, defaultTimeout: Duration? = nil) throws(InputError) {
        var json = line
        let text = try line.text(Self.keyField)
        key = text.flatMap(IdempotencyKey.init)
        if text != nil, case .object(let members) = line {
            guard key != nil else {
                throw InputError("\"\(Self.keyField)\" is no UUID of version 7")
            }
            json = .object(members.filter { $0.name != Self.keyField })
        }
        guard let verb = try json.text("op").flatMap(JSONLock.Verb.init) else {
            let request = try JSONRequest(json, defaultTimeout: defaultTimeout)
            (keyspace, isToWait, work) = (request.keyspace, request.isToWait, .data(request))
            return
        }
        try json.accept(["key"] + verb.fields + JSONRequest.commonFields, in: verb.rawValue)
        keyspace = try json.text("keyspace") ?? "default"
        isToWait = try json.flag("wait")
        work = .lock(
            try JSONLock(
                verb, key: try json.bytesNeeded("key"), json, defaultTimeout: defaultTimeout))
    }

    /// Executes the call, and returns its answer without the `id`.
    package func answer(_ client: TenonClient) async -> JSON {
        let keys = client.keyspace(keyspace)
        do throws(TenonError) {
            if key != nil, case .data(let request) = work {
                try request.work.checkForIdempotencyKey()
            }
            guard let key, let write else { return try await perform(on: keys, session: nil) }
            let time = try await client.wallTime(timeout: timeout)
            // No principal of HTTP has the empty name.
            return try await key.run(write, of: "", at: time) {
                session throws(TenonError) in try await perform(on: keys, session: session)
            }
        } catch {
            return AnswerJSON.failure(error)
        }
    }

    private var write: Operation? {
        switch work {
        case .data(let request): request.work.write
        case .lock(let lock): lock.write
        }
    }

    private var timeout: Duration {
        switch work {
        case .data(let request): request.timeout
        case .lock(let lock): lock.timeout
        }
    }

    private func perform(on keys: Keyspace, session: Session?) async throws(TenonError) -> JSON {
        var context: CallContext { CallContext(session: session, trace: .none, readBytesMax: .max) }
        return switch work {
        case .data(let request):
            try await request.perform(on: session == nil ? keys : keys.with(context))
        case .lock(let lock): try await lock.run(on: keys, context)
        }
    }
}
