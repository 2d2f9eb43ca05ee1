import Synchronization
import TenonCore

/// One attempt of a request, and its answer as it arrives.
///
/// `@unchecked Sendable`: only the thread that performs the transfer uses the variables.
final class WebTransfer: @unchecked Sendable {
    /// The largest size of all header lines of an answer, in bytes.
    private static let headBytesMax = 80 << 10

    let request: WebRequest
    let origin: WebOrigin
    /// The reason why the transfer has refused a part of the answer.
    private(set) var refusal: BackupError?
    private let abandoned = Atomic(false)
    private let moved = Atomic(0)
    private var headBytes = 0
    private var headers: [String: String] = [:]
    private var body: [UInt8] = []

    init(_ request: WebRequest, to origin: WebOrigin) {
        self.request = request
        self.origin = origin
    }

    /// Whether nobody waits for the answer. libcurl asks at least once in a second.
    var isAbandoned: Bool { abandoned.load(ordering: .relaxed) }

    /// Ends the transfer soon. Any thread may call this.
    func abandon() { abandoned.store(true, ordering: .relaxed) }

    /// The bytes of both bodies that are sent or received. Any thread may read this.
    var movedBytes: Int { moved.load(ordering: .relaxed) }

    /// Takes the new value of ``movedBytes``, and returns whether the transfer continues.
    func advance(to bytes: Int) -> Bool {
        moved.store(bytes, ordering: .relaxed)
        return !isAbandoned
    }

    /// Returns the address of the request.
    func url() throws -> String {
        // The host can contain a bucket's name. These characters would select another server.
        guard !origin.host.utf8.contains(where: "/\\?#@".utf8.contains) else {
            throw BackupError(.target, "\(origin.host) is no host name: check the bucket's name")
        }
        let query = request.query.isEmpty ? "" : "?" + request.query
        return (origin.usesTLS ? "https://" : "http://") + origin.authority + request.path + query
    }

    /// Returns the headers of the request, without their line ends.
    func headerLines() throws -> [String] {
        try request.headers.map { name, value in
            // libcurl sends a line break as it is. The message omits the value, which may be secret.
            guard !value.utf8.contains(where: { $0 < 0x20 }) else {
                throw BackupError(
                    .target,
                    "the header \(name) has a control character: check the key, the token and the "
                        + "region for a line break")
            }
            return "\(name): \(value)"
        }
    }

    /// Takes a line of the answer's head, and returns whether it fits.
    func receive(line: some Collection<UInt8>) -> Bool {
        headBytes += line.count
        guard headBytes <= Self.headBytesMax else {
            refusal = BackupError(.target, "headers of over \(Self.headBytesMax) bytes")
            return false
        }
        let parts = String(decoding: line, as: UTF8.self).split(separator: ":", maxSplits: 1)
        guard parts.count == 2 else { return true }
        headers[parts[0].lowercased()] =
            parts[1].split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return true
    }

    /// Takes a piece of the answer's body, and returns whether it fits.
    func receive(piece: some Collection<UInt8>) -> Bool {
        guard body.count + piece.count <= request.answerBytesMax else {
            refusal = BackupError(.target, "an answer of over \(request.answerBytesMax) bytes")
            return false
        }
        body += piece
        return true
    }

    /// Returns the whole answer.
    func answer(status: UInt) -> WebAnswer {
        WebAnswer(status: status, headers: headers, body: Bytes(body))
    }
}
