internal import Glibc
internal import NIOCore

/// Tells when the other host stops confirming the packets of a connection, and when it resumes.
///
/// The watch asks the kernel, whose timeouts follow the round trip. A slow or full line still brings
/// confirmations, and so does the host of a paused process.
///
/// `@unchecked Sendable`: only the channel's event loop uses the variables.
final class StallWatch: @unchecked Sendable {
    /// The time between two looks while packets are unconfirmed.
    private static let interval = TimeAmount.milliseconds(250)
    /// The timeouts in a row that make a stall. They take about 0.7 s on a short line.
    private static let timeoutsMin: UInt8 = 2
    private static let silentMillisecondsMin: UInt32 = 500

    private let channel: any Channel
    private let report: (_ isStalled: Bool) -> Void
    private var isStalled = false
    private var isWatching = false

    init(_ channel: any Channel, report: @escaping (_ isStalled: Bool) -> Void) {
        (self.channel, self.report) = (channel, report)
    }

    /// Whether the kernel's figures show a stall. Without a route, the kernel counts probes instead
    /// of retransmissions.
    static func isStall(_ info: tcp_info) -> Bool {
        max(info.tcpi_retransmits, info.tcpi_probes) >= timeoutsMin
            && info.tcpi_last_ack_recv >= silentMillisecondsMin
    }

    /// Returns the time of the next look. All links get the same time, and so share a wake-up.
    static func nextLook(after now: NIODeadline) -> NIODeadline {
        let step = UInt64(interval.nanoseconds)
        return .uptimeNanoseconds((now.uptimeNanoseconds / step + 1) * step)
    }

    /// Watches until all written bytes are confirmed, or the channel is closed.
    func watch() {
        // Without a route, the kernel's figures show a write only after the first timeout.
        if !isWatching { look(after: Self.interval) }
    }

    private func look(after delay: TimeAmount) {
        isWatching = true
        channel.eventLoop.scheduleTask(
            deadline: Self.nextLook(after: channel.eventLoop.now + delay)
        ) {
            (self.channel as? any SocketOptionProvider)?.getTCPInfo().whenSuccess { self.take($0) }
        }
    }

    private func take(_ info: tcp_info) {
        if exchange(&isStalled, with: Self.isStall(info)) != isStalled { report(isStalled) }
        if isStalled || info.tcpi_unacked > 0 || info.tcpi_probes > 0 || info.tcpi_backoff > 0 {
            look(after: .zero)
        } else {
            isWatching = false
        }
    }
}
