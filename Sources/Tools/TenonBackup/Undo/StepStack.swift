import TenonCore

/// Follows the writes of one key, the oldest first, and finds the state of each step.
///
/// A chosen commit pushes its step. A later write that brings back the value below the top step
/// pops this step, so a repeated undo recognises its earlier writes. Any other write overwrites all
/// steps on the stack, except for the end of a TTL that the top step's commit has set.
struct StepStack {
    private var steps: [(commit: Timestamp, step: UndoStep)] = []
    /// The indexes of the open steps.
    private var stack: [Int] = []
    /// The step that the previous write has popped.
    private var popped: Int?
    /// The number of steps below a pop that no undo has written, and the version of that pop. Such
    /// a write is a good one that has met an old value by chance, so no step may be written over it.
    private var buried: (count: Int, version: Timestamp)?
    /// The steps whose values have expired.
    private var expired: Set<Int> = []

    var isEmpty: Bool { stack.isEmpty }

    mutating func push(_ step: UndoStep, of commit: Timestamp) {
        stack.append(steps.count)
        steps.append((commit, step))
        popped = nil
    }

    /// Follows a write that is not chosen.
    mutating func follow(_ write: KeyWrites.Write, mayBeOwn: Bool) {
        let previous = popped.take()
        if write.value == nil, let top = stack.last, let due = steps[top].step.after?.due,
            due <= write.version, expired.insert(top).inserted
        {
            if steps[top].step.before == nil { stack.removeLast() }
            return
        }
        if let top = stack.last, steps[top].step.before?.bytes == write.value?.bytes {
            steps[top].step.state = .reversed(write.version)
            popped = stack.removeLast()
            if !mayBeOwn { buried = (top, write.version) }
            return
        }
        guard !isPlanted(.undoOverwritesLaterWrite) else { return }
        // An undo has withdrawn its write.
        if let previous, steps[previous].step.after?.bytes == write.value?.bytes, mayBeOwn {
            stack.append(previous)
        }
        for place in exchange(&stack, with: []) {
            steps[place].step.state = .overwritten(write.version)
        }
    }

    /// Returns the steps with their states, without those that an expiry has made needless.
    mutating func finish() -> [(commit: Timestamp, step: UndoStep)] {
        if let buried {
            for place in stack where place < buried.count {
                steps[place].step.state = .overwritten(buried.version)
            }
        }
        return steps.indices.filter { !expired.contains($0) || steps[$0].step.before != nil }
            .map { steps[$0] }
    }
}
