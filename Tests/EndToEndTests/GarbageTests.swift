import Foundation
import TenonTestTraits
import Testing

/// The nodes run without TLS, so that the bytes reach the decoder of frames.
@Suite(
    "Garbage on a port", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct GarbageTests {
    /// A frame's header: the length after it, a checksum, what is said to follow.
    private static func frameHeader(length: UInt32) -> [UInt8] {
        (0..<4).map { UInt8(truncatingIfNeeded: length >> (8 * UInt32($0))) } + [1, 2, 3, 4, 1]
    }

    private static let client = Array("TNNCLNT\n".utf8)
    private static let peer = Array("TNNPEER\n".utf8)

    /// What ends a connection at once, and what it is.
    private static let garbage: [[UInt8]] = [
        Array("GET / HTTP/1.1\r\nHost: tenon\r\n\r\n".utf8),
        [UInt8](repeating: 0xFF, count: 100_000),
        client + [0xFF, 0xFF, 0xFF, 0x7F, 0, 0, 0, 0],
        client + frameHeader(length: 64) + [UInt8](repeating: 9, count: 64),
        peer + [UInt8](repeating: 1, count: 64),
        peer + [0xFF, 0xFF, 0xFF, 0xFF] + [UInt8](repeating: 0, count: 50_000),
        peer + frameHeader(length: 13) + [UInt8](repeating: 0, count: 8),
    ]

    @Test("It closes that connection, is logged once, and harms nobody")
    func garbage() async throws {
        try await TestCluster.with(options: ["insecure"]) { cluster in
            let node = "n1"
            let port = try #require(UInt16(cluster.endpoint(of: node).split(separator: ":")[1]))
            for bytes in GarbageTests.garbage {
                let connection = try #require(RawConnection(to: port))
                connection.send(bytes)
                let isClosed = connection.isClosedByPeer()
                #expect(isClosed, "\(bytes.prefix(24))")
            }
            var lines: [Substring] = []
            _ = await Eventually.holds {
                lines = cluster.log(of: node).split(separator: "\n")
                    .filter { $0.contains("closing the connection") }
                return lines.count >= GarbageTests.garbage.count
            }
            #expect(lines.count == GarbageTests.garbage.count, "\(lines.joined(separator: "\n"))")
            // A close after the timeout for a hello is no warning.
            #expect(lines.allSatisfy { $0.contains("warning") })
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            #expect(
                try await Eventually.holds {
                    try await cluster.tenon("cluster", "status", "--dir", cluster.folder).exitCode
                        == 0
                })
        }
    }

    @Test("Half a frame holds a few bytes, however many connections send one")
    func halfFrames() async throws {
        try await TestCluster.with(nodes: 1, options: ["insecure"]) { cluster in
            let port = try #require(UInt16(cluster.endpoints.split(separator: ":")[1]))
            func residentBytes() async throws -> UInt64 {
                try await cluster.report(at: ["n1"])["n1"]?.counters?["memoryResidentBytes"] ?? 0
            }
            let before = try await residentBytes()
            var open: [RawConnection] = []
            for number in 0..<400 {
                let connection = try #require(RawConnection(to: port))
                let preface = number % 2 == 0 ? GarbageTests.client : GarbageTests.peer
                // Said to be as long as a hello may be, and then nothing more comes.
                connection.send(
                    preface + GarbageTests.frameHeader(length: 4_000)
                        + [UInt8](repeating: 7, count: 3_000))
                open.append(connection)
            }
            // The node looks at its own size ten times a second.
            #expect(try await cluster.tenon("put", "a", "1").exitCode == 0)
            let after = try await residentBytes()
            #expect(
                after > 0 && after < before + 48 << 20,
                "\(before) B before, \(after) B with \(open.count) half frames")
            #expect(try await cluster.tenon("get", "a").output == "1\n")
        }
    }
}
