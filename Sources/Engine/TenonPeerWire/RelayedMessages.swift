import TenonCore
package import TenonRaft
package import TenonWire

/// Consensus messages that a third node forwards (Rule C8). They are forwarded only once, and never
/// contain snapshots.
package struct RelayedMessages: Sendable {
    /// The hello that the original sender would send on a direct link. The receiver checks this
    /// hello, and not the connection on which the messages arrived.
    package var origin: PeerHello
    package var messages: [RaftMessage]

    package init(origin: PeerHello, messages: [RaftMessage]) {
        self.origin = origin
        self.messages = messages
    }

    /// The largest number of ``messages``.
    private static let messagesMax = 65_536

    /// The length of the longest hello, in bytes.
    private static let originBytesMax = 4_096

    /// Layout: length 4 · origin as in a hello · count 4 · messages, each with its length 4.
    func encode(to writer: inout ByteWriter) {
        RelayedMessages.prefixed(&writer) { origin.encode(to: &$0) }
        writer.uint32(UInt32(messages.count))
        for message in messages {
            RelayedMessages.prefixed(&writer) { message.encode(to: &$0) }
        }
    }

    private static func prefixed(_ writer: inout ByteWriter, _ body: (inout ByteWriter) -> Void) {
        let start = writer.count
        writer.uint32(0)
        body(&writer)
        writer.patch(uint32: UInt32(writer.count - start - 4), at: start)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        origin = try PeerHello(
            from: try reader.lengthPrefixedBytes(
                "origin", atMost: RelayedMessages.originBytesMax))
        messages = []
        let count = try reader.count(
            "messages", itemBytes: RaftMessage.headerBytes,
            atMost: RelayedMessages.messagesMax)
        for _ in 0..<count {
            let bytes = try reader.lengthPrefixedBytes("message", atMost: Limits.frameBytesMax)
            var message = ByteReader(bytes)
            messages.append(try RaftMessage(from: &message))
            try message.finish()
        }
    }

    /// Divides the messages into those that pass waiting data, and those that wait (Rule Q5).
    ///
    /// A leader cannot know whether a relay lets its heartbeat pass. So the passing heartbeat names
    /// no sent entries, and the original stays behind the appends, where it can show their loss.
    package func dividedForFullLine() -> (passing: RelayedMessages, waiting: RelayedMessages) {
        var passing = RelayedMessages(origin: origin, messages: [])
        var waiting = passing
        for var message in messages {
            switch message.body {
            case .append: waiting.messages.append(message)
            case .heartbeat(var heartbeat) where heartbeat.sentThrough > heartbeat.commit:
                waiting.messages.append(message)
                heartbeat.sentThrough = .zero
                message.body = .heartbeat(heartbeat)
                passing.messages.append(message)
            default: passing.messages.append(message)
            }
        }
        return (passing, waiting)
    }

    /// An estimate of the encoded length in bytes.
    package var bytesEstimate: Int { messages.reduce(256) { $0 + 4 + $1.encodedBytesEstimate } }
}
