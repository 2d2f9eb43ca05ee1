import NIOHTTP1
import TenonClient
import TenonRequests
import TenonText

/// A request to `/v1/watch`, whose answer is a stream of server-sent events.
///
/// An event has all changes that the watch reports for a version, and its ID comes last. If the
/// connection breaks within an event, the reader's last ID still lies before all these changes.
struct WatchCall {
    /// The size from which received events wait for the next write to the socket, in bytes.
    private static let pieceBytes = 64 << 10

    private let request: JSONWatch

    init(_ admitted: AdmittedRequest) throws(Response) {
        var members = try admitted.target.members(
            allowing: ["key", "prefix", "from", "to", "after", "inOrder", "limit"])
        // A reader that connects again repeats its request, so the header replaces the others.
        let header = admitted.head.headers.first(name: "Last-Event-ID") ?? ""
        let posted = admitted.head.method == .POST ? try Self.position(in: admitted) : nil
        if let last = header.isEmpty ? posted : header {
            members = members.filter { $0.name != "after" } + [.init("after", .string(last))]
        }
        do throws(InputError) {
            request = try JSONWatch(.object(members))
        } catch {
            throw .malformed(error.description)
        }
    }

    /// Returns the position in the body of a `POST`, which has space for thousands of tablets.
    private static func position(in admitted: AdmittedRequest) throws(Response) -> String {
        guard case .object(let members) = try Gateway.content(of: admitted.body),
            members.count == 1,
            members[0].name == "after", case .string(let position) = members[0].value
        else { throw .malformed(#"the body of a watch must be {"after":"POSITION"}"#) }
        return position
    }

    /// Sends events until the watch ends. Returns the error that has ended it, or a success.
    func run(on keys: Keyspace, into stream: EventStream) async -> Response {
        do throws(TenonError) {
            let watch = try await request.start(on: keys)
            var feed = WatchFeed(watch, limit: request.limit)
            var message = WatchMessage(.start, at: watch.start)
            while true {
                var piece = Self.event(message)
                while piece.count < Self.pieceBytes, let next = try feed.takeReceived() {
                    piece += Self.event(next)
                }
                let failure = await stream.send(piece, ifReaderIsSlow: { feed.dropReceived() })
                if let failure { return failure }
                if message.kind == .end { return Response(json: ["ok": true]) }
                message = try await feed.next() ?? feed.end
            }
        } catch {
            return Response(error)
        }
    }

    /// JSON escapes line breaks, so no key or value can end the line `data`.
    private static func event(_ message: WatchMessage) -> [UInt8] {
        var text = Array("event: \(message.kind.rawValue)\ndata: ".utf8)
        message.json.write(to: &text)
        if case .string(let id) = message.json["position"] { text += "\nid: \(id)".utf8 }
        text += "\n\n".utf8
        return text
    }
}
