import NIOCore
import NIOHTTP1

/// A parsed `GET` without a body. Most programs send the same headers with each request of a
/// connection, and a request that differs only in its path and query needs no parser.
struct HeadPattern {
    /// The largest size of a request that becomes a pattern or matches one, in bytes.
    private static let bytesMax = 2 << 10
    /// The bytes of `GET `.
    private static let method: UInt32 = 0x4745_5420

    private let head: HTTPRequestHead
    /// The bytes after the target: the version, the headers and the empty line.
    private let rest: [UInt8]

    /// Creates the pattern from all bytes of a request; nil if the request has another form.
    init?(_ bytes: ByteBuffer, parsedAs head: HTTPRequestHead) {
        guard let (target, rest) = Self.split(bytes), target == head.uri,
            rest.readableBytesView.starts(with: " HTTP/1.1\r\n".utf8)
        else { return nil }
        self.head = head
        self.rest = Array(buffer: rest)
    }

    /// Returns the head that the parser would find in `bytes`; nil if the parser must decide.
    func match(_ bytes: ByteBuffer) -> HTTPRequestHead? {
        guard let (target, other) = Self.split(bytes), other.readableBytes == rest.count else {
            return nil
        }
        // The headers contain a token, so the time must not depend on the bytes.
        var difference: UInt8 = 0
        for (new, old) in zip(Array(buffer: other), rest) { difference |= new ^ old }
        guard difference == 0 else { return nil }
        return HTTPRequestHead(version: .http1_1, method: .GET, uri: target, headers: head.headers)
    }

    /// Returns the visible ASCII characters after `GET `, if they begin a path, and all later bytes.
    private static func split(_ bytes: ByteBuffer) -> (String, ByteBuffer)? {
        var rest = bytes
        guard rest.readableBytes <= bytesMax, rest.readInteger(as: UInt32.self) == method,
            rest.getInteger(at: rest.readerIndex, as: UInt8.self) == UInt8(ascii: "/"),
            let end = rest.readableBytesView.firstIndex(where: { $0 <= 0x20 || $0 >= 0x7F }),
            let target = rest.readString(length: end - rest.readerIndex)
        else { return nil }
        return (target, rest)
    }
}
