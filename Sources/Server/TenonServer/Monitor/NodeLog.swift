internal import Glibc
package import Logging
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
        let ring = Locked(Ring<String>(capacity: 2_000))
    }

    /// The longest line that is kept, in bytes.
    private static let lineBytesMax = 2_048
    private static let flushTimeMax = TimeSpan.seconds(2)

    package var logLevel = Logger.Level.info
    package var metadata: Logger.Metadata = [:]
    private let format: Format
    private let node: String
    private let lines = Lines()
    private let output: LineQueue

    package init(_ format: Format, node: String) {
        self.format = format
        self.node = node
        output = LineQueue(to: STDERR_FILENO) { count in
            let text = "log lines were dropped: check the reader of standard error"
            return format.line(.warning, text, ["dropped": "\(count)"], node: node)
        }
    }

    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    /// The last lines of the log.
    var recent: String { lines.ring.withLock { $0 }.elements.joined() }

    /// The number of lines that have not reached standard error, and never will.
    var droppedLines: UInt64 { output.droppedLines }

    package func log(event: LogEvent) {
        let fields = metadata.merging(event.metadata ?? [:]) { $1 }
        let line = format.line(event.level, "\(event.message)", fields, node: node)
        let kept = String(decoding: line.utf8.prefix(Self.lineBytesMax), as: UTF8.self)
        lines.ring.withLock { ring in
            ring.append(kept + "\n")
            output.append(line)
        }
    }

    /// Writes a line without a time and a level, after all earlier lines.
    package func append(plain line: String) { output.append(TerminalText.field(line)) }

    /// Blocks until the waiting lines are written. Gives up after two seconds, so that a stalled
    /// reader cannot keep the process from ending.
    package func flush() { _ = output.flush(within: Self.flushTimeMax) }
}

extension NodeLog.Format {
    /// Returns a line of the log with the current time, without its end.
    fileprivate func line(
        _ level: Logger.Level, _ message: String, _ metadata: Logger.Metadata, node: String
    ) -> String {
        let time = WallTime.now
        var fields = metadata
        let name = fields.removeValue(forKey: "event").map { "\($0)" }
        guard self == .text else {
            let members = fields.sorted { $0.key < $1.key }.map { key, value in
                JSON.Member(key, UInt64("\(value)").map(JSON.integer) ?? .string("\(value)"))
            }
            let json: JSON = [
                "time": .string(time.text), "level": .string(level.rawValue),
                "event": .string(name ?? "message"), "node": .string(node),
                "fields": .object(members), "text": .string(message),
            ]
            return TerminalText.field(json.text)
        }
        // The text of a notice already contains its fields. A text from another process must not
        // begin a line of its own.
        let rest = name == nil ? fields.map { " \($0)=\($1)" }.sorted().joined() : ""
        let text = (message + rest).split(whereSeparator: \.isNewline)
        return "\(time.text) \(level.rawValue) " + TerminalText.field(text.joined(separator: " "))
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
