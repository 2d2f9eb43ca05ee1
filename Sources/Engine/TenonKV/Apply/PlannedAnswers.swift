internal import TenonCore
internal import TenonStore

/// The results of a command's steps. Their values are fetched last, and only if the command is not
/// refused for their size (Rule S9).
struct PlannedAnswers {
    private enum Answer {
        case whole(OperationResult)
        case lacking(key: Bytes, count: Int, (StoredValue?) -> OperationResult)
    }

    private var answers: [Answer] = []
    /// The size of all values in the results.
    private(set) var bytes = 0

    var count: Int { answers.count }

    /// Appends a result without a value.
    mutating func append(_ result: OperationResult) { answers.append(.whole(result)) }

    /// Appends a result with a value. A value without its bytes is the store's newest value of `key`.
    mutating func append(
        _ value: NewestValue?, of key: Bytes, as result: @escaping (StoredValue?) -> OperationResult
    ) {
        bytes += value?.count ?? 0
        guard let value, value.bytes == nil else { return append(result(value?.stored)) }
        answers.append(.lacking(key: key, count: value.count, result))
    }

    mutating func append(contentsOf other: PlannedAnswers) {
        guard other.count > 0 else { return }
        answers += other.answers
        bytes += other.bytes
    }

    /// Returns the results with their values; nil if the command must pause. The command has not
    /// written yet.
    func results(in machine: StateMachine, _ run: EntryRun) -> [OperationResult]? {
        var keys: [StoreKey] = []
        for case .lacking(let key, _, _) in answers { keys.append(.user(key)) }
        guard run.hasRoom(forAnswerOf: bytes), keys.isEmpty || run.reads.demand(keys, in: machine)
        else { return nil }
        defer { run.reads.endCommand() }
        return answers.map { answer in
            switch answer {
            case .whole(let result): return result
            case .lacking(let key, let count, let result):
                let value = run.reads.value(of: key, withBytesIf: count, in: machine.store)?.stored
                precondition(value?.bytes.count == count, "an answer without its \(count) B")
                return result(value)
            }
        }
    }
}
