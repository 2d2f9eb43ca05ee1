internal import TenonCore

/// Checks that the transactions and gets of a history are strictly serializable (Rule S10).
///
/// The check trusts no version and no tablet. It needs three properties of the history:
///
/// - Each written value is unique for its key.
/// - A transaction has a condition on the value of each key that it writes.
/// - Only the list `then` writes, and it only puts.
///
/// The values alone then give the order of each key's writes. A value's writer comes before its
/// readers, and its readers come before the next writer. An operation that has ended comes before
/// all that begin later. A cycle in these orders proves a violation.
///
/// A transaction with a scan has also read the absence of every other key in its ranges. So it
/// comes before the first writer of each such key, and a phantom closes a cycle.
///
/// Source: Kingsbury and Alvaro, "Elle: inferring isolation anomalies", 2020.
package enum TransactionCheck {
    /// A key with one of its values. Nil is the state before the first write.
    private struct State: Hashable {
        var key: Bytes
        var value: Bytes?
    }

    /// Returns the first violation as a text; nil if there is none.
    ///
    /// - Complexity: O(n log n), and O(keys) for each transaction with a scan.
    package static func violation(in history: [HistoryOperation]) -> String? {
        var writers: [State: Int] = [:]
        for (place, operation) in history.enumerated() {
            for state in writes(of: operation) { writers[state] = place }
        }
        // A transaction of unknown outcome has run if an operation that has run saw its value.
        var hasRun = history.map { $0.result == .ok }
        var unvisited = history.indices.filter { hasRun[$0] }
        while let reader = unvisited.popLast() {
            for state in reads(of: history[reader]) where state.value != nil {
                guard let writer = writers[state] else {
                    return "no transaction wrote \(state), which was seen by \(history[reader])"
                }
                if !hasRun[writer] { unvisited.append(writer) }
                hasRun[writer] = true
            }
        }
        return cycle(among: history.indices.filter { hasRun[$0] }.map { history[$0] })
    }

    private static func cycle(among operations: [HistoryOperation]) -> String? {
        var graph = DependencyGraph(nodeCount: operations.count)
        var (writers, nextWriters): ([State: Int], [State: Int]) = ([:], [:])
        for (place, operation) in operations.enumerated() {
            let written = writes(of: operation)
            for state in written { writers[state] = place }
            for state in reads(of: operation) where written.contains(where: { $0.key == state.key })
            {
                if let other = nextWriters.updateValue(place, forKey: state), other != place {
                    return "two writes replace \(state): \(operations[other]); \(operation)"
                }
            }
        }
        let keys = Set(operations.flatMap(writes).map(\.key)).sorted()
        for (place, operation) in operations.enumerated() {
            for state in reads(of: operation) + gaps(of: operation, among: keys) {
                if let writer = writers[state] { graph.order(writer, before: place) }
                if let next = nextWriters[state] { graph.order(place, before: next) }
            }
        }
        addRealTime(of: operations, to: &graph)
        return graph.cycle().map { cycle in
            "each of these must come before the next, and the last before the first: "
                + cycle.filter { $0 < operations.count }.map { "\(operations[$0])" }
                .joined(separator: "; ")
        }
    }

    /// Adds a chain of nodes, with one node for each end of an operation.
    private static func addRealTime(
        of operations: [HistoryOperation], to graph: inout DependencyGraph
    ) {
        var ends = operations.indices.sorted { operations[$0].endsAt < operations[$1].endsAt }[...]
        var moment = graph.addNode()
        for place in operations.indices.sorted(by: { operations[$0].sentAt < operations[$1].sentAt }
        ) {
            while let ended = ends.first, operations[ended].endsAt < operations[place].sentAt {
                let next = graph.addNode()
                graph.order(moment, before: next)
                graph.order(ends.removeFirst(), before: next)
                moment = next
            }
            graph.order(moment, before: place)
        }
    }

    /// Returns the values that an operation has written, or may have written.
    private static func writes(of operation: HistoryOperation) -> [State] {
        guard case .transaction(let transaction) = operation.action, operation.result != .fail,
            operation.succeeded != false
        else { return [] }
        return transaction.then.compactMap {
            if case .put(let key, let value, _) = $0 { State(key: key, value: value) } else { nil }
        }
    }

    /// Returns those of `keys` that the scans of an operation have passed without finding them.
    private static func gaps(of operation: HistoryOperation, among keys: [Bytes]) -> [State] {
        guard case .transaction(let transaction) = operation.action, !transaction.scanned.isEmpty,
            operation.succeeded != false
        else { return [] }
        let named = Set(transaction.conditions.map(\.key))
        return keys.filter { transaction.scanned.covers($0) && !named.contains($0) }
            .map { State(key: $0) }
    }

    /// Returns the values that an operation has seen, if it has run.
    private static func reads(of operation: HistoryOperation) -> [State] {
        if case .get(let key) = operation.action {
            let value: Bytes? = if case .value(let bytes) = operation.read { bytes } else { nil }
            return [State(key: key, value: value)]
        }
        guard case .transaction(let transaction) = operation.action else { return [] }
        let hasFailed = operation.succeeded == false
        var states: [State] = []
        for item in transaction.conditions where !hasFailed {
            if case .value(let value) = item.condition {
                states.append(State(key: item.key, value: value))
            }
            if item.condition == .absent { states.append(State(key: item.key)) }
        }
        for case (.get(let key), .value(let value)) in zip(
            hasFailed ? transaction.else : transaction.then, operation.results)
        {
            states.append(State(key: key, value: value?.bytes))
        }
        return states
    }
}
