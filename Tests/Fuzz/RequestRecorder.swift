import NIOCore
import NIOEmbedded
import NIOHTTP1

@testable import TenonHTTP

/// Takes the place of `HTTPConnection` behind a `RequestReader`, and parses each request.
final class RequestRecorder: ChannelInboundHandler, RequestConsumer {
    typealias InboundIn = HTTPServerRequestPart

    private(set) var demand = RequestReader.Demand.head
    private var head: HTTPRequestHead?
    private var body: [UInt8] = []
    private var requests: [String] = []

    /// Returns the complete requests in `bytes`, which arrive in reads of `readBytes`.
    static func requests(in bytes: [UInt8], readBytes: Int) -> [String] {
        let recorder = RequestRecorder()
        let reader = RequestReader(for: recorder)
        let channel = EmbeddedChannel(handlers: [reader, recorder])
        for start in stride(from: 0, to: bytes.count, by: readBytes) {
            channel.pipeline.fireChannelRead(ByteBuffer(bytes: bytes[start...].prefix(readBytes)))
            while recorder.demand == .pause {
                recorder.demand = .head
                reader.beginNextRequest()
            }
        }
        _ = try? channel.finish()
        return recorder.requests
    }

    func hold(input count: Int) -> Bool { true }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { demand = .discard }

    func takeHead() -> HTTPRequestHead? { head.take() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        precondition(demand != .pause, "the reader has passed the end of a request")
        guard demand != .discard else { return }
        switch unwrapInboundIn(data) {
        case .head(let new): (head, body) = (new, [])
        case .body(let bytes): body += bytes.readableBytesView
        case .end:
            if let head { record(head) }
            return demand = .pause
        }
        let length = head?.headers.first(name: "Content-Length").map { Int($0) ?? .max } ?? 0
        guard length < .max else { return demand = .discard }
        demand =
            length > 0 ? .body(bytesLeft: length - body.count) : .chunks(bytesReceived: body.count)
    }

    private func record(_ head: HTTPRequestHead) {
        requests.append("\(head.method.rawValue) \(head.uri) \(body.count)")
        let target = RequestTarget(head.uri)
        _ = try? Gateway.call(
            of: AdmittedRequest(
                head: head, target: target, resource: Resource(head.method, path: target.path),
                visitor: Visitor(), body: body))
    }
}
