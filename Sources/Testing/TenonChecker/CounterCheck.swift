package import TenonCore

/// Checks that increments run exactly once: the final sum of each counter must agree with the
/// outcomes of its increments.
///
/// The increments are writes with sessions (Rule S3).
package struct CounterCheck: Hashable, Sendable {
    /// An increment with its outcome for the client.
    package struct Increment: Hashable, Sendable {
        package var key: Bytes
        package var amount: Int
        package var result: HistoryOperation.Result

        package init(key: Bytes, amount: Int = 1, result: HistoryOperation.Result) {
            self.key = key
            self.amount = amount
            self.result = result
        }
    }

    /// The result for one counter.
    package struct Finding: Hashable, Sendable {
        package var key: Bytes
        /// The final sums that the outcomes allow. If no outcome is unknown, only one sum is
        /// allowed.
        package var allowed: ClosedRange<Int>
        package var actual: Int

        /// The part of the acknowledged increments that is missing in the final sum.
        package var lost: Int { max(0, allowed.lowerBound - actual) }
        /// The excess over the allowed sums: an increment ran twice, or ran although it was
        /// refused.
        package var duplicated: Int { max(0, actual - allowed.upperBound) }
        package var isExact: Bool { lost == 0 && duplicated == 0 }
    }

    /// The results for all counters, in key order.
    package var findings: [Finding]
    package var isExact: Bool { findings.allSatisfy(\.isExact) }

    /// - Parameter actual: returns the final value of a counter, or 0 if the counter has no value.
    package init(_ increments: [Increment], actual: (Bytes) -> Int) {
        var sums: [Bytes: (known: Int, unknown: Int)] = [:]
        for increment in increments {
            precondition(increment.amount > 0, "an increment by \(increment.amount)")
            var sum = sums[increment.key] ?? (0, 0)
            switch increment.result {
            case .ok: sum.known += increment.amount
            case .unknown: sum.unknown += increment.amount
            case .fail: break
            }
            sums[increment.key] = sum
        }
        findings = sums.keys.sorted().map { key in
            let sum = sums[key] ?? (0, 0)
            return Finding(
                key: key, allowed: sum.known...(sum.known + sum.unknown), actual: actual(key))
        }
    }
}
