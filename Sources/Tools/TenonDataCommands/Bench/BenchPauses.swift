import Histogram
import TenonCore
import TenonDrills
import TenonText

/// The pauses of the machine during a benchmark, and the latencies without these pauses.
struct BenchPauses: Sendable {
    private let pauses: MachinePauses
    private let start: Instant
    private let parts: [BenchPart]

    /// Subtracts the pauses from each operation of a run that began at `start`.
    init(_ pauses: MachinePauses, start: Instant, results: [BenchWorker.Result], seconds: Double) {
        self.pauses = pauses
        self.start = start
        let unpaused = results.map { result in
            var result = result
            result.latencies = zip(result.latencies, result.ends).map { micros, endMillis in
                let due = start + .microseconds(max(0, Int(endMillis) * 1_000 - Int(micros)))
                let latency = pauses.latency(from: due, to: due + .microseconds(Int(micros)))
                return UInt32(latency.nanoseconds / 1_000)
            }
            return result
        }
        parts = BenchPart.cut(unpaused, seconds: seconds)
    }

    /// The additional fields of the JSON report.
    var fields: JSONFields { ["pauses": pauses.all.map(fields), "partsWithoutPauses": parts] }

    /// The additional line of the report for a person.
    var line: String {
        let latency = parts.reduce(into: BenchPart.emptyHistogram) { $0.add($1.latency) }
        return "without \(pauses.all.count) pauses of the machine: "
            + "p99.9 \(latency.valueAtPercentile(99.9)) us, max \(latency.max) us"
    }

    private func fields(of pause: MachinePause) -> JSONFields {
        func seconds(_ span: TimeSpan) -> JSON {
            .decimal(Double(span.nanoseconds) / 1e9, digits: 3)
        }
        return [
            "part": pause.part,
            "fromSeconds": seconds(pause.period.lowerBound.since(start)),
            "seconds": seconds(pause.length), "canCauseElection": pause.canCauseElection,
        ]
    }
}
