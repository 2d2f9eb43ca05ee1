import Histogram
import TenonText

/// The figures for a part of a benchmark's run.
struct BenchPart: Sendable, EncodableAsFields {
    /// The start of the part, in seconds after the start of the run.
    let from: Double
    let seconds: Double
    let latency: Histogram<UInt64>

    /// The number of parts of a long run. More parts would fill the screen, fewer would hide a
    /// change.
    private static let count = 10
    /// Runs below this length have a single part.
    private static let longRunSeconds = 20.0

    /// An empty histogram for latencies in microseconds, up to an hour, with three significant
    /// digits.
    static var emptyHistogram: Histogram<UInt64> {
        Histogram(highestTrackableValue: 3_600_000_000, numberOfSignificantValueDigits: .three)
    }

    /// Divides a run into parts of equal length. An operation belongs to the part in which it
    /// ended.
    static func cut(_ results: [BenchWorker.Result], seconds: Double) -> [BenchPart] {
        let count = seconds < longRunSeconds ? 1 : BenchPart.count
        let length = seconds / Double(count)
        var histograms = Array(repeating: emptyHistogram, count: count)
        for result in results {
            for (latency, end) in zip(result.latencies, result.ends) {
                let part = min(count - 1, Int(Double(end) / 1_000 / length))
                histograms[part].record(UInt64(latency))
            }
        }
        return histograms.enumerated().map {
            BenchPart(from: Double($0.offset) * length, seconds: length, latency: $0.element)
        }
    }

    /// Returns operations per second for scripts. A low rate has more digits.
    static func rate(_ rate: Double) -> JSON { .decimal(rate, digits: rate < 10 ? 3 : 1) }

    /// Returns operations per second for a person. Only a low rate has a fraction.
    static func rateText(_ rate: Double) -> String {
        JSON.decimal(rate, digits: rate < 10 ? 3 : 0).text
    }

    private var operationsPerSecond: Double { Double(latency.totalCount) / seconds }
    private func micros(_ percentile: Double) -> UInt64 { latency.valueAtPercentile(percentile) }

    var fields: JSONFields {
        [
            "fromSeconds": JSON.decimal(from, digits: 1),
            "seconds": JSON.decimal(seconds, digits: 1),
            "opsPerSecond": BenchPart.rate(operationsPerSecond), "latencyMicros": latency.fields,
        ]
    }

    static let header = ["from", "operations/s", "p50", "p99", "p99.9", "max"]
    var row: [String] {
        [JSON.decimal(from, digits: 0).text + " s", BenchPart.rateText(operationsPerSecond)]
            + [micros(50), micros(99), micros(99.9), latency.max].map { "\($0 / 1_000) ms" }
    }
}

/// The percentiles of latencies in microseconds.
extension Histogram<UInt64> {
    var fields: JSONFields {
        [
            "p50": valueAtPercentile(50), "p99": valueAtPercentile(99),
            "p999": valueAtPercentile(99.9), "max": max,
        ]
    }

    var text: String {
        "p50 \(valueAtPercentile(50)) us, p99 \(valueAtPercentile(99)) us, "
            + "p99.9 \(valueAtPercentile(99.9)) us, max \(max) us"
    }
}
