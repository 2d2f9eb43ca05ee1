package import TenonCore

/// The size and the number of the requests that an import or a restore has under way.
///
/// Requests beyond the capacity of a line only wait, and other clients wait behind them. So both
/// figures grow while an answer takes less than ``waitGoal`` longer than the fastest one.
package final class BulkPace: Sendable {
    private struct State {
        var requestBytes = 32 << 10
        var width = BulkPace.widths.lowerBound
        /// The nanoseconds of the fastest answer of each tablet, whose leaders differ in distance.
        var fastest: [TabletID: UInt64] = [:]
    }

    private static let waitGoal = TimeSpan.milliseconds(200)
    private static let requestBytesMin = 16 << 10
    private static let widths = 2...widthMax
    /// The largest number of requests under way.
    package static let widthMax = 8
    /// The longest time that counts as distance. A slower answer has always waited.
    private static let distanceMax = TimeSpan.seconds(1)

    private let state = Locked(State())

    package init() {}

    /// The size of the keys and values of the next request, in bytes.
    package var requestBytes: Int { state.withLock { $0.requestBytes } }
    /// The number of requests that should be under way.
    package var width: Int { state.withLock { $0.width } }

    /// Notes that a request with `bytes` in `records` records has succeeded after `time`.
    package func note(bytes: Int, records: Int, to tablet: TabletID, after span: TimeSpan) {
        let (time, wait) = (max(1, span.nanoseconds), Self.waitGoal.nanoseconds)
        state.withLock { state in
            var fastest = min(state.fastest[tablet] ?? time, time)
            let isLarge = records == 1 && bytes > state.requestBytes
            // If the smallest requests are slow, the cause is other clients or a new distance.
            if state.requestBytes == Self.requestBytesMin, !isLarge, time > fastest + wait {
                fastest = time - wait / 2
            }
            state.fastest[tablet] = fastest
            let goal = min(fastest, Self.distanceMax.nanoseconds) + wait
            let fitting = min(2 * bytes, Int(UInt64(bytes) * goal / time))
            // One stall delays all requests under way, so each of them takes only a small step.
            let size =
                time <= goal
                ? max(state.requestBytes, fitting)
                : min(state.requestBytes, max(fitting, state.requestBytes * 7 / 8))
            state.requestBytes = max(Self.requestBytesMin, min(size, Keyspace.bytesOfRequestMax))
            let width = state.width + (time > goal && isLarge ? -1 : 1)
            state.width = max(Self.widths.lowerBound, min(width, Self.widths.upperBound))
        }
    }
}
