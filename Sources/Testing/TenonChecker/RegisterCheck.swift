package import TenonCore

/// The result of a check.
package enum Verdict: Hashable, Sendable {
    /// The history keeps the promise.
    case holds
    /// The history breaks the promise. The violation names the operations that prove this.
    case violated(Violation)
    /// The search reached its bound, or the history contains an operation that the checker does not
    /// support.
    case undecided(reason: String)
}

/// A broken promise and the operations that prove it.
package struct Violation: Hashable, Sendable {
    /// The explanation as a sentence for a person.
    package var explanation: String
    /// The operation whose answer is impossible.
    package var culprit: HistoryOperation
    /// Other operations that the explanation refers to.
    package var context: [HistoryOperation]
    /// The value that the culprit should not have seen; nil if the violation concerns no value.
    package var seenValue: Bytes?

    package init(explanation: String, culprit: HistoryOperation, context: [HistoryOperation] = []) {
        self.explanation = explanation
        self.culprit = culprit
        self.context = context
    }
}

/// Checks whether each key is linearizable.
///
/// A key is linearizable if its operations have an order with two properties:
///
/// - The order agrees with real time.
/// - A single register, which runs the operations in this order, gives the same answers.
///
/// Linearizability is local (Herlihy and Wing, 1990, theorem 1), so the search handles each key
/// alone. Scans, range deletes and transactions take part in the search of every key that they
/// concern. An operation of unknown outcome can take effect at any time after its request, or
/// never.
///
/// If a valid order exists, the search finds this order or reaches `statesMax`. For transactions,
/// the check is weaker than ``VersionReplay``: it does not compare their effects on different keys.
/// If a transaction of unknown outcome has several possible results, the search may use more than
/// one result.
///
/// Source: Wing and Gong, "Testing and verifying concurrent objects", 1993; Lowe, "Testing for
/// linearizability", 2017 (the memory of visited configurations).
package struct RegisterCheck: Sendable {
    /// The largest number of configurations that the search remembers for one key. At this bound,
    /// the verdict is `undecided`. Each configuration takes about 100 B, so the default bounds the
    /// memory to about 200 MiB.
    package var statesMax = 2_000_000

    package init() {}

    /// Returns the violation of the first broken key, in key order. If no key is broken, returns
    /// the first undecided verdict, or `holds`.
    package func verdict(of history: [HistoryOperation]) -> Verdict {
        let foreign = history.first { operation in
            if case .other = operation.action { operation.result != .fail } else { false }
        }
        if let foreign { return .undecided(reason: "operation not modelled: \(foreign.action)") }
        var steps = RegisterSteps(of: history)
        if let flaw = steps.flaw { return .violated(flaw) }
        var undecided = steps.unfollowed.map { Verdict.undecided(reason: $0) }
        for group in steps.takeGroups() {
            var search = RegisterSearch(group, of: history, statesMax: statesMax)
            switch search.run() {
            case .holds: continue
            case .violated(let violation): return .violated(violation)
            case .undecided(let reason): undecided = undecided ?? .undecided(reason: reason)
            }
        }
        return undecided ?? .holds
    }
}

extension Violation {
    /// The explanation, and a line for each operation.
    package var text: String {
        ([explanation] + ([culprit] + context).map(\.description)).joined(separator: "\n")
    }
}
