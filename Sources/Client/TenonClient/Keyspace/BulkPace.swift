package import TenonCore

/// The size and the number of the requests that an import or a restore has under way.
///
/// Requests beyond the capacity of a line only wait, and other clients wait behind them. So both
/// figures grow while an answer takes less than ``waitGoal`` longer than the fastest one.
package final class BulkPace: Sendable {
    private struct State {
        var requestBytes = 32 << 10
        var width = BulkPace.widths.lowerBound
        var fastest = UInt64.max
    }

    private static let waitGoal = TimeSpan.milliseconds(200)
    private static let requestBytesMin = 8 << 10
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
    package func note(bytes: Int, records: Int, after time: TimeSpan) {
        state.withLock { state in
            state.fastest = min(state.fastest, time.nanoseconds, Self.distanceMax.nanoseconds)
            let goal = state.fastest + Self.waitGoal.nanoseconds
            let fitting = min(2 * bytes, Int(UInt64(bytes) * goal / max(1, time.nanoseconds)))
            if time.nanoseconds <= goal {
                state.requestBytes = min(
                    max(state.requestBytes, fitting), Keyspace.bytesOfRequestMax)
                state.width = min(state.width + 1, Self.widths.upperBound)
                return
            }
            // A short request at the end of a batch has waited behind the longer ones.
            let size = max(fitting, state.requestBytes * 3 / 4)
            state.requestBytes = max(Self.requestBytesMin, min(state.requestBytes, size))
            if records == 1 || state.requestBytes == Self.requestBytesMin {
                state.width = max(state.width - 1, Self.widths.lowerBound)
            }
        }
    }
}
