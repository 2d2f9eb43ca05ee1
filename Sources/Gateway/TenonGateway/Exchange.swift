import NIOCore
import SwiftProtobuf
import Synchronization
import TenonEtcd

/// One call or stream. It encodes each answer on the thread that has prepared the answer.
final class Exchange: EtcdCaller {
    /// The bytes before each message of gRPC: compressed 1 · length 4.
    static let prefixBytes = 5
    /// The unsent bytes at which a stream gets no further events.
    private static let congestionBytes = 1 << 20
    /// The memory of a waiting write besides its bytes.
    private static let overheadBytes = 512

    let method: EtcdMethod
    /// The stream of HTTP/2; nil for a call in JSON.
    let stream: Int?
    /// The service token; empty for none.
    let token: String
    private let line: ClientLine
    private let service: EtcdService
    private let unsentBytes = Atomic(0)
    private let hasEnded = Atomic(false)

    init(_ method: EtcdMethod, stream: Int?, token: String, at reception: Reception) {
        (self.method, self.stream, self.token) = (method, stream, token)
        (line, service) = (reception.line, reception.service)
    }

    var isGone: Bool { hasEnded.load(ordering: .relaxed) || line.isClosing }
    var isCongested: Bool { isGone || unsentBytes.load(ordering: .relaxed) >= Self.congestionBytes }

    func send(_ message: any Message) {
        guard !isGone else { return }
        do {
            let bytes = stream == nil ? try json(of: message) : try frame(of: message)
            line.hold(bytes.readableBytes + Self.overheadBytes)
            unsentBytes.add(bytes.readableBytes + Self.overheadBytes, ordering: .relaxed)
            line.post((self, .success(bytes)))
        } catch {
            fail(EtcdError(.internal, "grpc: error while marshaling: \(error)"))
        }
    }

    func fail(_ error: EtcdError) {
        guard !hasEnded.exchange(true, ordering: .relaxed) else { return }
        line.post((self, .failure(error)))
    }

    /// Notes that the call takes no further answer.
    func end() { hasEnded.store(true, ordering: .relaxed) }

    /// Notes that an answer of `count` bytes was sent or dropped.
    func release(_ count: Int) {
        line.hold(-count - Self.overheadBytes)
        let (old, new) = unsentBytes.subtract(count + Self.overheadBytes, ordering: .relaxed)
        if old >= Self.congestionBytes, new < Self.congestionBytes { service.wake() }
    }

    private func frame(of message: any Message) throws -> ByteBuffer {
        let bytes: [UInt8] = try message.serializedBytes(partial: true)
        var frame = ByteBufferAllocator().buffer(capacity: Self.prefixBytes + bytes.count)
        frame.writeMultipleIntegers(UInt8(0), UInt32(bytes.count))
        frame.writeBytes(bytes)
        return frame
    }

    private func json(of message: any Message) throws -> ByteBuffer {
        var options = JSONEncodingOptions()
        options.preserveProtoFieldNames = true
        var text = ByteBuffer(string: method.isStream ? "{\"result\":" : "")
        text.writeBytes(try message.jsonUTF8Bytes(options: options) as [UInt8])
        if method.isStream { text.writeString("}\n") }
        return text
    }
}
