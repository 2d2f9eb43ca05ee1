internal import Glibc
package import Logging
internal import Synchronization
import TenonCore
import TenonOperations
import TenonText
import TenonWire

/// Writes a node's log to standard error, and keeps the last lines for `tenon debug bundle`.
package struct NodeLog: LogHandler {
    /// The form of a line.
    package enum Format: String, Sendable {
        /// `TIME LEVEL TEXT`.
        case text
        /// An object with `time`, `level`, `event`, `node`, `fields` and `text`.
        case json
    }

    /// The last lines. All copies of the handler share them.
    private final class Lines: Sendable {
        let ring = Mutex(Ring<String>(capacity: 2_000))
    }

    /// The longest line that is kept, in bytes.
    private static let lineBytesMax = 2_048

    package var logLevel = Logger.Level.info
    package var metadata: Logger.Metadata = [:]
    private let format: Format
    private let node: String
    private let lines = Lines()

    package init(_ format: Format, node: String) {
        self.format = format
        self.node = node
    }

    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    /// The last lines of the log.
    var recent: String { lines.ring.withLock { $0 }.elements.joined() }

    package func log(event: LogEvent) {
        let line = line(for: event, at: .now) + "\n"
        let kept = String(decoding: line.utf8.dropLast().prefix(Self.lineBytesMax), as: UTF8.self)
        lines.ring.withLock { ring in
            ring.append(kept + "\n")
            var rest = Array(line.utf8)[...]
            // If standard error is closed or full, there is no place to report this.
            while case let count = unsafe rest.withUnsafeBytes({
                unsafe write(STDERR_FILENO, $0.baseAddress, $0.count)
            }), count < rest.count, count > 0 || errno == EINTR {
                rest = rest.dropFirst(max(0, count))
            }
        }
    }

    /// Returns the line of an event, without its end.
    func line(for event: LogEvent, at time: WallTime) -> String {
        var fields = metadata.merging(event.metadata ?? [:]) { $1 }
        let name = fields.removeValue(forKey: "event").map { "\($0)" }
        guard format == .text else {
            let members = fields.sorted { $0.key < $1.key }.map { key, value in
                JSON.Member(key, UInt64("\(value)").map(JSON.integer) ?? .string("\(value)"))
            }
            let json: JSON = [
                "time": .string(time.text), "level": .string(event.level.rawValue),
                "event": .string(name ?? "message"), "node": .string(node),
                "fields": .object(members), "text": .string("\(event.message)"),
            ]
            return json.text
        }
        // The text of a notice already contains its fields. A text from another process must not
        // begin a line of its own.
        let rest = name == nil ? fields.map { " \($0)=\($1)" }.sorted().joined() : ""
        let text = "\(event.message)\(rest)".split(whereSeparator: \.isNewline)
        return "\(time.text) \(event.level.rawValue) \(text.joined(separator: " "))"
    }
}

extension Logger {
    /// Writes a notice of the node at the level of the notice.
    func log(_ notice: Notice) {
        let level: Level =
            switch notice.level {
            case .info: .info
            case .warning: .warning
            case .error: .error
            }
        var fields: Metadata = ["event": "\(notice.event.rawValue)"]
        fields["tablet"] = notice.tablet.map { "\($0)" }
        log(level: level, "\(notice.text)", metadata: fields)
    }
}
