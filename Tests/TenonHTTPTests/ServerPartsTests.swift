import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore
import Testing

@testable import TenonHTTP

/// The parts of the server that keep state between requests.
@Suite struct ServerPartsTests {
    @Test func `an admission ends with its token, its rules or any of its headers`() throws {
        let headers: HTTPHeaders = ["Host": "localhost", "Authorization": "Bearer a"]
        let (now, end) = (WallTime(milliseconds: 1), WallTime(milliseconds: 2))
        let grounds = Admission.Grounds(headers, .token, rules: 1)
        let admission = try #require(Admission(of: Visitor(validUntil: end), on: grounds))
        #expect(admission.covers(grounds, at: now))
        #expect(!admission.covers(grounds, at: end))
        #expect(!admission.covers(Admission.Grounds(headers, .token, rules: 2), at: now))
        #expect(!admission.covers(Admission.Grounds(headers, .duty, rules: 1), at: now))
        for name in ["Host", "Origin", "Sec-Fetch-Site", "Authorization"] {
            for value in ["Bearer b", "Bearer ", "Bearer ab"] {
                var other = headers
                other.replaceOrAdd(name: name, value: value)
                #expect(!admission.covers(Admission.Grounds(other, .token, rules: 1), at: now))
            }
        }
    }

    @Test func `a pattern matches only requests that differ in the visible bytes of the path`()
        throws
    {
        let head = HTTPRequestHead(version: .http1_1, method: .GET, uri: "/a", headers: ["A": "b"])
        let bytes = Array("GET /a HTTP/1.1\r\nA: b\r\n\r\n".utf8)
        let pattern = try #require(HeadPattern(ByteBuffer(bytes: bytes), parsedAs: head))
        for place in bytes.indices {
            #expect(pattern.match(ByteBuffer(bytes: bytes[..<place])) == nil)
            for byte in UInt8.min ... .max where byte != bytes[place] {
                var (changed, expected) = (bytes, head)
                (changed[place], expected.uri) = (byte, "/\(Unicode.Scalar(byte))")
                let isMatch = place == 5 && (0x21...0x7E).contains(byte)
                #expect(pattern.match(ByteBuffer(bytes: changed)) == (isMatch ? expected : nil))
            }
        }
    }

    @Test func `unread events have a bound, and leave the memory for bodies alone`() {
        var bounds = HTTPBounds(connectionsMax: 8)
        var verdicts = [
            bounds.reserve(events: HTTPBounds.eventBytesMax), bounds.reserve(events: 1 << 20),
            bounds.reserve(events: 100), bounds.reserve(body: 1 << 20),
        ]
        bounds.release(events: HTTPBounds.eventBytesMax)
        verdicts.append(bounds.reserve(events: 1 << 20))
        #expect(verdicts == [true, false, true, true, true])
    }

    @Test func `an answer keeps its bytes while later answers are encoded`() {
        var encoder = ResponseEncoder()
        let cases: [(HTTPResponseStatus, Bytes, ResponseEncoder.Content)] = [
            (.ok, "abc", .body), (.ok, "abcd", .length), (.notModified, "", .body),
        ]
        let answers = cases.map { status, body, content in
            encoder.encode(
                Response(status, type: "a/b", body: body, version: Version(7)), with: content,
                keepsAlive: false, at: WallTime(milliseconds: 0))
        }.map { String(buffer: $0) }
        #expect(answers[0].hasSuffix("Content-Length: 3\r\nConnection: close\r\n\r\nabc"))
        #expect(answers[1].hasSuffix("Content-Length: 4\r\nConnection: close\r\n\r\n"))
        #expect(answers[2].hasSuffix("a/b\r\nETag: \"7\"\r\nConnection: close\r\n\r\n"))
    }
}
