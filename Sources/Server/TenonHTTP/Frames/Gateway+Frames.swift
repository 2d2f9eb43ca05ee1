import NIOHTTP1
import TenonClient
import TenonCore
import TenonOperations
import TenonRequests
import TenonText

extension Gateway {
    /// Answers the request for an upgrade. Its answer has the client for the connection.
    func upgrade(_ request: AdmittedRequest, at moment: ClusterMoment) throws(Response) -> Response
    {
        guard request.head.version == .http1_1,
            request.head.headers["Upgrade"].map({ $0.lowercased() }) == [
                FrameConnection.protocolName
            ]
        else {
            throw .malformed(
                "this path needs the header `Upgrade: \(FrameConnection.protocolName)`")
        }
        guard let node = moment.node else { throw .starting }
        var response = Response(.switchingProtocols, type: Response.jsonType, body: Bytes())
            .with("Upgrade", FrameConnection.protocolName).with("Tenon-Node", "\(node.rawValue)")
        response.frameClient = try frameClients.take(request.visitor.token)
        return response
    }

    /// Runs the request of a frame.
    func answer(
        _ frame: RequestFrame, by client: TenonClient, for principal: String,
        at moment: ClusterMoment
    ) async -> AnswerFrame {
        let (call, key): (JSONRequest, IdempotencyKey?)
        do {
            if frame.epoch != Epoch(0) { try EpochHeader.check(frame.epoch, against: moment.epoch) }
            (call, key) = (try Self.call(of: frame), try Self.idempotencyKey(of: frame))
        } catch {
            return .json(error)
        }
        do throws(TenonError) {
            if key != nil { try call.work.checkForIdempotencyKey() }
            return try await run(call.work.write, once: key, of: principal, at: moment) {
                context throws(TenonError) in
                try await Self.perform(
                    call, frame.kind, on: client.keyspace(frame.keyspace).with(context))
            }
        } catch {
            return .json(Response(error, id: call.id))
        }
    }

    private static func perform(_ call: JSONRequest, _ kind: RequestFrame.Kind, on keys: Keyspace)
        async throws(TenonError) -> AnswerFrame
    {
        switch call.work {
        case .get(let key, _, _) where kind == .get:
            return .value(
                try await keys.read(key, at: nil, staleness: .none, timeout: call.timeout).value)
        case .put(let key, let value, _) where kind == .put:
            let written = try await keys.write(key, value, if: .none, timeout: call.timeout)
            return .value(StoredValue(bytes: Bytes(), version: written.value))
        case .scan, .page: return .rows(try await call.rows(on: keys))
        default:
            let answer = try await call.perform(on: keys)
            return .json(Response(json: JSONRequest.echoing(call.id, in: answer)))
        }
    }

    static func call(of frame: RequestFrame) throws(Response) -> JSONRequest {
        let milliseconds = Int(frame.timeoutMilliseconds)
        guard (1...JSONRequest.timeoutMillisecondsMax).contains(milliseconds) else {
            throw .malformed(
                "the timeout is not from 1 to \(JSONRequest.timeoutMillisecondsMax) ms")
        }
        let timeout = Duration.milliseconds(milliseconds)
        guard frame.kind == .json else {
            let work: JSONRequest.Work =
                frame.kind == .put
                ? .put(frame.key, frame.body, .none) : .get(frame.key, at: nil, .none)
            return JSONRequest(work, in: frame.keyspace, timeout: timeout)
        }
        let json = try content(of: frame.body.array)
        guard json["keyspace"] == nil else {
            throw .malformed("a frame names its keyspace in its head")
        }
        return try call(of: json, on: .operation, defaultTimeout: timeout)
    }

    private static func idempotencyKey(of frame: RequestFrame) throws(Response) -> IdempotencyKey? {
        guard frame.idempotencyKey != 0 else { return nil }
        guard let key = IdempotencyKey(bits: frame.idempotencyKey) else {
            throw .malformed("the idempotency key is no UUID of version 7")
        }
        return key
    }
}
