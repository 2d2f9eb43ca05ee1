internal import TenonCore
internal import TenonStore

/// The results of a command's steps. Their values are fetched last, and only if the command is not
/// refused for their size (Rule S9).
struct PlannedAnswers {
    /// A result whose value is not fetched yet.
    private struct Lacking {
        var place: Int
        let key: Bytes
        let count: Int
        let result: (StoredValue?) -> OperationResult
    }

    /// The results. Those in ``lacking`` have no value yet.
    private var answers: [OperationResult] = []
    private var lacking: [Lacking] = []
    /// The size of all values in the results.
    private(set) var bytes = 0

    var count: Int { answers.count }

    /// Appends a result without a value.
    mutating func append(_ result: OperationResult) { answers.append(result) }

    /// Appends a result with a value. A value without its bytes is the store's newest value of `key`.
    mutating func append(
        _ value: NewestValue?, of key: Bytes, as result: @escaping (StoredValue?) -> OperationResult
    ) {
        bytes += value?.count ?? 0
        guard let value, value.bytes == nil else { return append(result(value?.stored)) }
        lacking.append(Lacking(place: count, key: key, count: value.count, result: result))
        append(result(nil))
    }

    mutating func append(contentsOf other: PlannedAnswers) {
        guard other.count > 0 else { return }
        for var moved in other.lacking {
            moved.place += count
            lacking.append(moved)
        }
        answers += other.answers
        bytes += other.bytes
    }

    /// Returns the results with their values; nil if the command must pause. The command has not
    /// written yet.
    func results(in machine: StateMachine, _ run: EntryRun) -> [OperationResult]? {
        guard run.hasRoom(forAnswerOf: bytes),
            lacking.isEmpty || run.reads.demand(lacking.map { .user($0.key) }, in: machine)
        else { return nil }
        defer { run.reads.endCommand() }
        var results = answers
        for item in lacking {
            let value = run.reads.value(of: item.key, withBytesIf: item.count, in: machine.store)
            precondition(value?.bytes?.count == item.count, "an answer without its \(item.count) B")
            results[item.place] = item.result(value?.stored)
        }
        return results
    }
}
