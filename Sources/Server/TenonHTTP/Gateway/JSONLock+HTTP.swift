import NIOHTTP1
import TenonClient
import TenonCore
import TenonDispatch
import TenonRequests
import TenonText

/// The form of a lock in HTTP.
extension JSONLock {
    init(_ request: AdmittedRequest, key: Bytes) throws(Response) {
        let method = request.head.method
        let verb: Verb = method == .POST ? .lock : method == .PUT ? .renew : .unlock
        let json = JSON.object(try request.target.members(allowing: verb.fields))
        do {
            try self.init(verb, key: key, json)
        } catch {
            throw .malformed(error.description)
        }
    }

    func answer(on keys: Keyspace, _ context: CallContext) async throws(TenonError) -> Response {
        do {
            return Response(json: try await run(on: keys, context))
        } catch {
            guard isRefusal(error) else { throw error }
            return Response(.locked, error: "conflict", error.message)
        }
    }
}
