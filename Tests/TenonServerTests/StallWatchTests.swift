import Glibc
import NIOCore
import Testing

@testable import TenonServer

struct StallWatchTests {
    private func isStall(timeouts: UInt8 = 0, probes: UInt8 = 0, silentMilliseconds: UInt32) -> Bool
    {
        var info = tcp_info()
        (info.tcpi_retransmits, info.tcpi_probes) = (timeouts, probes)
        info.tcpi_last_ack_recv = silentMilliseconds
        return StallWatch.isStall(info)
    }

    @Test func `dropped packets and a lost route are stalls`() {
        #expect(isStall(timeouts: 2, silentMilliseconds: 700))
        #expect(isStall(probes: 2, silentMilliseconds: 700))
    }

    @Test func `links that write at different times share their looks`() {
        let looks = [250, 251, 499, 500].map { (milliseconds: UInt64) in
            StallWatch.nextLook(after: .uptimeNanoseconds(milliseconds * 1_000_000))
        }
        #expect(looks.map { $0.uptimeNanoseconds / 1_000_000 } == [500, 500, 500, 750])
    }

    @Test func `a far line, a lossy line and a paused peer are no stalls`() {
        #expect(!isStall(timeouts: 1, silentMilliseconds: 2_000))
        #expect(!isStall(timeouts: 3, silentMilliseconds: 100))
        #expect(!isStall(probes: 1, silentMilliseconds: 3_000))
    }
}
