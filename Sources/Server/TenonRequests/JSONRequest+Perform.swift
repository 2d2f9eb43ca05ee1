package import TenonClient
import TenonCore
package import TenonText

extension JSONRequest {
    /// Executes the request on its keyspace, and returns the answer without the `id`.
    package func perform(on keys: Keyspace) async throws(TenonError) -> JSON {
        if needsLastingValues { try await keys.requireLastingValues(timeout: timeout) }
        return switch work {
        case .put(let key, let value, let condition):
            AnswerJSON.written(
                try await keys.write(key, value, if: condition, timeout: timeout))
        case .putExpiring(let key, let value, let lifetime, let condition):
            AnswerJSON.written(
                try await keys.write(
                    key, value, lifetime: lifetime, if: condition, timeout: timeout))
        case .refused(let error): throw error
        case .add(let addition, _): AnswerJSON.added(try await keys.add(addition, timeout: timeout))
        case .get(let key, let at, let staleness):
            AnswerJSON.got(
                try await keys.read(key, at: at, staleness: staleness, timeout: timeout))
        case .getWithLifetime(let key, let staleness):
            AnswerJSON.gotWithLifetime(
                try await keys.readWithLifetime(key, staleness: staleness, timeout: timeout))
        case .getMany([], _, _): throw TenonError(.invalid, .notApplied, "no key was given")
        case .getMany(let list, let at, let staleness):
            AnswerJSON.gotMany(
                try await keys.readMany(list, at: at, staleness: staleness, timeout: timeout))
        case .delete(let key, let condition):
            AnswerJSON.deleted(try await keys.delete(key, if: condition, timeout: timeout))
        case .deleteRange(let from, let to):
            AnswerJSON.deletedRange(
                try await keys.deleteRange(from: from, to: to, timeout: timeout))
        case .scan, .page: AnswerJSON.listed(try await rows(on: keys))
        case .snapshot(let ranges, let holds):
            AnswerJSON.snapshot(
                try await keys.snapshotVersion(of: ranges, holds: holds, timeout: timeout))
        case .transaction(let transaction, explains: true, _):
            AnswerJSON.explained(
                try await keys.run(transaction, timeout: timeout), of: transaction,
                valueBytesMax: keys.readBytesMax)
        case .transaction(let transaction, explains: false, _):
            AnswerJSON.transacted(
                try await keys.run(transaction, timeout: timeout), valueBytesMax: keys.readBytesMax)
        case .receipt(let request):
            try AnswerJSON.receipt(
                try await keys.read(request.key, at: nil, staleness: .none, timeout: timeout),
                of: request)
        case .table(let request):
            try await answer(on: keys) { try await request.perform(on: $0, timeout: timeout) }
        case .queue(let request):
            try await answer(on: keys) { try await request.perform(on: $0) }
        }
    }

    /// Executes a scan or a page. Returns its items, and the other members of its answer.
    package func rows(on keys: Keyspace) async throws(TenonError) -> AnswerJSON.Rows {
        switch work {
        case .scan(let range, let limit, let at, let page, let staleness):
            AnswerJSON.rows(
                try await keys.readPage(
                    range, limit: limit, at: at, staleness: staleness, page: page,
                    timeout: timeout))
        case .page(let range, let limit, let at, let cursor):
            AnswerJSON.rows(
                try await keys.page(range, limit: limit, after: cursor, at: at, timeout: timeout))
        default: preconditionFailure("only a scan and a page have rows")
        }
    }

    /// Runs work of several calls, which all end with the request's timeout.
    private func answer(on keys: Keyspace, _ work: (Keyspace) async throws -> [JSON.Member])
        async throws(TenonError) -> JSON
    {
        do {
            return .object([.init("ok", true)] + (try await work(keys.ending(after: timeout))))
        } catch {
            throw error as? TenonError ?? .cancellation
        }
    }

    /// Returns `answer` with the `id` of a request as its first member.
    package static func echoing(_ id: JSON?, in answer: JSON) -> JSON {
        guard case .object(let members) = answer else {
            preconditionFailure("an answer is an object, not \(answer)")
        }
        return .object((id.map { [JSON.Member("id", $0)] } ?? []) + members)
    }
}
