import Foundation
import NIOCore
import TenonClient
import TenonCore
import TenonRaft
import TenonRequests
import TenonText
import TenonWire

@testable import TenonHTTP

private let target = ProcessInfo.processInfo.environment["FUZZ_TARGET"]

/// The entry of libFuzzer. A parser may refuse its input, but must neither trap nor hang.
@_cdecl("LLVMFuzzerTestOneInput")
public func testOneInput(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let bytes = Array(UnsafeBufferPointer(start: start, count: count))
    let (choice, rest) = (Int(bytes.first ?? 0), Array(bytes.dropFirst()))
    switch target {
    case "http":
        let whole = RequestRecorder.requests(in: rest, readBytes: rest.count + 1)
        let cut = RequestRecorder.requests(in: rest, readBytes: choice + 1)
        precondition(whole == cut, "the size of reads changes \(whole) to \(cut)")
    case "frames":
        let whole = frames(in: rest, readBytes: rest.count + 1)
        precondition(whole == frames(in: rest, readBytes: choice + 1), "the size of reads counts")
        for case .request(let frame) in whole { _ = try? Gateway.call(of: frame) }
    case "json": parseJSON(bytes)
    case "text": parseText(String(decoding: bytes, as: UTF8.self))
    case "tokens":
        checkRoundTrip(Bytes(bytes), WatchPosition.init(bytes:), \.bytes)
        checkRoundTrip(Bytes(bytes), ScanToken.init(bytes:), \.bytes)
    case "wire": try? parseMessage(Bytes(rest), kind: choice)
    default: preconditionFailure("FUZZ_TARGET names no target: see Tests/Fuzz/run")
    }
    return 0
}

/// Checks that an accepted value can be written and read again.
private func checkRoundTrip<Input, Value: Equatable>(
    _ input: Input, _ read: (Input) throws -> Value?, _ write: (Value) -> Input
) {
    guard let value = try? read(input) else { return }
    precondition((try? read(write(value))) == value, "\(value) does not survive a round trip")
}

private func frames(in bytes: [UInt8], readBytes: Int) -> [FrameReader.Event] {
    var reader = FrameReader()
    var events: [FrameReader.Event] = []
    for start in stride(from: 0, to: bytes.count, by: readBytes) {
        reader.append(ByteBuffer(bytes: bytes[start...].prefix(readBytes)))
        while let event = reader.next() { events.append(event) }
    }
    return events
}

private func parseJSON(_ bytes: [UInt8]) {
    checkRoundTrip(bytes, { try JSONParser.parse($0[...]) }, \.bytes)
    _ = try? JSONRequest(JSONParser.parse(bytes[...]))
    _ = BusinessRequest(Bytes(bytes), under: "key")
}

private func parseText(_ text: String) {
    checkRoundTrip(text, { TimeSpan(text: $0) }, \.text)
    checkRoundTrip(text, ByteSize.bytes(of:), ByteSize.text(of:))
    checkRoundTrip(text, Base64.decode, Base64.encode)
    checkRoundTrip(text, TraceContext.init(traceparent:), \.text)
    _ = (Timestamp(moment: text), WallTime(endDate: text), Holder(text))
    _ = (try? Endpoint.list(text), try? Locality(parsing: text), IdempotencyKey(text))
}

/// Calls the decoders behind the checksum of a frame, which a fuzzer cannot guess.
private func parseMessage(_ bytes: Bytes, kind: Int) throws {
    var reader = ByteReader(bytes)
    switch kind {
    case 0: _ = (try? Request(from: bytes), try RequestBatch(from: bytes))
    case 1:
        _ = try? Answer(from: bytes)
        var batch = try AnswerBatch(from: bytes)
        while !batch.isAtEnd { _ = try batch.next() }
    case 2: _ = try ClientHello(from: bytes)
    case 3: _ = try ServerWelcome(from: bytes)
    case 4: _ = try PeerHello(from: bytes)
    case 5: _ = try Goodbye(from: bytes)
    case 6: _ = try Command(from: &reader)
    case 7: _ = try RaftMessage(from: &reader)
    case 8: _ = try Directory(from: &reader)
    case 9: _ = try DirectoryOrder(from: &reader)
    case 10: _ = try AccessRules(from: &reader)
    case 11: _ = try SecurityRequest(from: &reader)
    case 12: _ = try AuditEvent(from: &reader)
    case 13: _ = try BackupPage(from: &reader)
    case 14: _ = try NodeReport(from: &reader)
    default:
        var decoder = FrameDecoder()
        decoder.append(bytes.array)
        while try decoder.next() != nil {}
    }
}
