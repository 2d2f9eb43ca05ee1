import NIOCore
import NIOHTTP1
import TenonCore
import TenonText

/// Turns answers into the bytes of HTTP/1.1. It formats the common headers once in a second.
///
/// Source: RFC 9112, sections 4 to 6.
struct ResponseEncoder {
    /// The part of an answer that follows its head.
    enum Content {
        case body
        /// The answer to `HEAD` has only the length of its body.
        case length
        /// Bytes of unknown length, which the caller writes.
        case stream
    }

    /// The headers of every answer. An old value from a cache would not be linearizable, and a
    /// stored value must never run as a page.
    private static let fixedLines =
        "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
        + "Referrer-Policy: no-referrer\r\nContent-Security-Policy: "
        + "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'\r\n"
    /// The capacity of the buffer that small answers reuse, in bytes.
    private static let reusedBytes = 4 << 10

    private var second = UInt64.max
    private var epoch: Epoch?
    private var commonLines = ""
    private var buffer = ByteBuffer()

    /// Returns the bytes of an answer. `time` and `epoch` are those of the cluster.
    mutating func encode(
        _ response: Response, with content: Content, keepsAlive: Bool, at time: WallTime,
        in epoch: Epoch? = nil
    ) -> ByteBuffer {
        if second != time.milliseconds / 1_000 || self.epoch != epoch {
            second = time.milliseconds / 1_000
            self.epoch = epoch
            let named = epoch.map { "\(EpochHeader.name): \($0.rawValue)\r\n" } ?? ""
            commonLines = "\r\n\(Self.fixedLines)\(named)Date: \(time.httpText)\r\nContent-Type: "
        }
        buffer.clear(minimumCapacity: Self.reusedBytes)
        writeHead(of: response, hasLength: content != .stream && response.status.code != 304)
        buffer.writeStaticString(
            keepsAlive ? "\r\nConnection: keep-alive\r\n\r\n" : "\r\nConnection: close\r\n\r\n")
        if content == .body {
            _ = unsafe response.body.withUnsafeBytes { unsafe buffer.writeBytes($0) }
        }
        return buffer.capacity > Self.reusedBytes ? exchange(&buffer, with: ByteBuffer()) : buffer
    }

    /// Writes the status and the headers, without the end of the last line.
    private mutating func writeHead(of response: Response, hasLength: Bool) {
        if case .ok = response.status {
            buffer.writeStaticString("HTTP/1.1 200 OK")
        } else {
            buffer.writeString("HTTP/1.1 \(response.status.code) \(response.status.reasonPhrase)")
        }
        buffer.writeString(commonLines)
        buffer.writeString(response.type)
        for (name, value) in response.headers { buffer.writeString("\r\n\(name): \(value)") }
        if let version = response.version {
            buffer.writeStaticString("\r\nETag: \"")
            buffer.writeString(String(version.rawValue))
            buffer.writeStaticString("\"")
        }
        guard hasLength else { return }
        buffer.writeStaticString("\r\nContent-Length: ")
        buffer.writeString(String(response.body.count))
    }
}
