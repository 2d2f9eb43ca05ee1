import Dispatch
import Glibc
package import TenonText

/// The lines of a file or of standard input.
///
/// The reads run on a separate queue, so that no thread of the concurrency pool waits in `read`.
package struct InputLines {
    /// The largest length of a line, in bytes. A transaction of 8 MiB fits, even if every byte is
    /// written as `\u00XX`.
    package static let lineBytesMax = 64 << 20
    /// The size of a read, in bytes.
    private static let pieceBytes = 256 << 10

    private let descriptor: Int32
    private let queue = DispatchQueue(label: "tenon.input")
    private var buffer: [UInt8] = []
    /// The index in the buffer at which the next line starts.
    private var start = 0
    /// The buffer has no line feed between ``start`` and this index.
    private var searched = 0
    private var isAtEnd = false
    /// Whether the last call has refused a line for its length. The next call skips this line.
    package private(set) var isInLongLine = false
    /// The number of the line that ``next()`` returned last, from 1.
    package private(set) var lineNumber = 0

    /// Opens the file at `path`; `-` stands for standard input.
    package init(path: String) throws(InputError) {
        if path == "-" {
            descriptor = STDIN_FILENO
            return
        }
        descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw InputError("cannot open \(path): \(unsafe String(cString: strerror(errno)))")
        }
    }

    /// Returns the next line that is not blank; nil at the end. Editors and mail programs add a
    /// byte order mark, and white space at the ends of lines, so both are removed.
    package mutating func nextText() async throws(InputError) -> ArraySlice<UInt8>? {
        while var line = try await next() {
            if lineNumber == 1, line.starts(with: [0xFF, 0xFE]) || line.starts(with: [0xFE, 0xFF]) {
                throw InputError("the input is in UTF-16: save it as UTF-8")
            }
            line = line.withoutTextMarks
            if !line.isEmpty { return line }
        }
        return nil
    }

    /// Returns the next line without its line feed; nil at the end.
    package mutating func next() async throws(InputError) -> ArraySlice<UInt8>? {
        if isInLongLine { try await skipLine() }
        while true {
            let end = buffer[searched...].firstIndex(of: UInt8(ascii: "\n"))
            searched = end ?? buffer.count
            guard searched - start <= InputLines.lineBytesMax else {
                isInLongLine = true
                lineNumber += 1
                throw InputError(
                    "line \(lineNumber) is over \(InputLines.lineBytesMax >> 20) MiB long")
            }
            if let end {
                defer {
                    start = end + 1
                    searched = start
                }
                lineNumber += 1
                return buffer[start..<end]
            }
            if isAtEnd { return lastLine() }
            try await fill()
        }
    }

    /// Drops the rest of the line, and keeps only one piece of it in memory.
    private mutating func skipLine() async throws(InputError) {
        isInLongLine = false
        while true {
            let end = buffer[searched...].firstIndex(of: UInt8(ascii: "\n"))
            start = end.map { $0 + 1 } ?? buffer.count
            searched = start
            if end != nil || isAtEnd { return }
            try await fill()
        }
    }

    private mutating func lastLine() -> ArraySlice<UInt8>? {
        guard start < buffer.count else { return nil }
        defer { start = buffer.count }
        lineNumber += 1
        return buffer[start...]
    }

    private mutating func fill() async throws(InputError) {
        if start > 0 {
            buffer.removeSubrange(0..<start)
            searched -= start
            start = 0
        }
        let piece = try await nextPiece()
        isAtEnd = piece.isEmpty
        buffer += piece
    }

    /// Returns the next bytes, for a caller that does not use ``next()``; empty at the end.
    package func nextPiece() async throws(InputError) -> [UInt8] {
        let descriptor = self.descriptor
        let result = await withCheckedContinuation { (done: CheckedContinuation<Piece, Never>) in
            queue.async { done.resume(returning: InputLines.read(descriptor)) }
        }
        return try result.get()
    }

    /// The bytes of a read; empty at the end.
    private typealias Piece = Result<[UInt8], InputError>

    /// Reads the next bytes, and blocks the thread.
    private static func read(_ descriptor: Int32) -> Piece {
        while true {
            var count = 0
            var number: Int32 = 0
            let piece = unsafe [UInt8](unsafeUninitializedCapacity: pieceBytes) { room, used in
                count = unsafe Glibc.read(descriptor, room.baseAddress, pieceBytes)
                number = errno
                used = max(0, count)
            }
            if count >= 0 { return .success(piece) }
            // Each thread has its own `errno`, so the message is made on this thread.
            guard number == EINTR else {
                let reason = unsafe String(cString: strerror(number))
                return .failure(InputError("cannot read: \(reason)"))
            }
        }
    }
}
