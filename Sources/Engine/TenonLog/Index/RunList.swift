internal import TenonCore

/// Consecutive entries of a replica that are in the same batch.
struct Run: Hashable, Sendable {
    var first: LogIndex
    var last: LogIndex
    /// The term of the record's last entry, which may be after ``last``. For damaged entries, no
    /// other term is known.
    var term: Term
    var batch: BatchNumber
    /// Bytes of the whole record, even if the run covers only a part of the record.
    var bytes: Int
    /// Whether the entries are lost. The run then only records the loss.
    var isDamaged: Bool
}

/// The runs of a replica's log, sorted by index and without overlaps.
///
/// - Complexity: O(removed runs) for appending, truncating and trimming, O(runs) for overlaying.
struct RunList: Hashable, Sendable {
    private var storage: [Run] = []
    /// The number of trimmed runs at the start of ``storage``. Their memory is freed when they are
    /// more than half of all runs.
    private var head = 0
    /// Bytes of all runs.
    private(set) var bytes = 0
    /// The index of the last entry, or nil if the list is empty. An append then reads no run, which
    /// would miss the processor's cache on a node with many tablets.
    private(set) var lastIndex: LogIndex?

    /// The runs, sorted by index.
    var runs: ArraySlice<Run> { storage[head...] }
    var isEmpty: Bool { head == storage.count }

    /// Adds `run`, and removes all older entries from its first index on.
    mutating func append(_ run: Run) {
        if let lastIndex, lastIndex >= run.first { truncate(from: run.first) }
        storage.append(run)
        bytes += run.bytes
        lastIndex = run.last
    }

    /// Removes all entries from `index` on.
    mutating func truncate(from index: LogIndex) {
        while let run = runs.last, run.last >= index {
            if run.first >= index {
                storage.removeLast()
                bytes -= run.bytes
            } else {
                storage[storage.count - 1].last = index.previous
            }
        }
        lastIndex = runs.last?.last
    }

    /// Removes all entries up to `index`.
    mutating func trim(through index: LogIndex) {
        while let run = runs.first, run.first <= index {
            if run.last <= index {
                head += 1
                bytes -= run.bytes
            } else {
                storage[head].first = index.next
            }
        }
        if isEmpty { lastIndex = nil }
        if head > 64, head > storage.count / 2 {
            storage.removeFirst(head)
            head = 0
        }
    }

    mutating func removeAll() { self = RunList() }

    /// Replaces the entries at the indexes of `run`, and keeps all others.
    mutating func overlay(_ run: Run) {
        let start = runs.partitioningIndex { $0.last >= run.first }
        let end = runs.partitioningIndex { $0.first > run.last }
        var pieces: [Run] = []
        for old in storage[start..<end] {
            bytes -= old.bytes
            if old.first < run.first {
                var before = old
                before.last = run.first.previous
                pieces.append(before)
            }
        }
        pieces.append(run)
        if let old = storage[start..<end].last, old.last > run.last {
            var after = old
            after.first = run.last.next
            pieces.append(after)
        }
        for piece in pieces { bytes += piece.bytes }
        storage.replaceSubrange(start..<end, with: pieces)
        lastIndex = runs.last?.last
    }

    /// Marks the run that contains `index` as damaged.
    mutating func markDamaged(at index: LogIndex) {
        let place = runs.partitioningIndex { $0.last >= index }
        if place < storage.count, storage[place].first <= index {
            storage[place].isDamaged = true
        }
    }

    /// Returns the parts of `run` that are still live in its batch. `run` was in this list before.
    func pieces(of run: Run) -> [Run] {
        runs[runs.partitioningIndex { $0.last >= run.first }...]
            .prefix { $0.first <= run.last }
            .filter { $0.batch == run.batch }
    }

    /// Traps unless the runs are in order and their bytes add up.
    func checkInvariants() {
        var sum = 0
        var previous: Run?
        for run in runs {
            precondition(run.first <= run.last, "a run from \(run.first) to \(run.last)")
            if let previous {
                precondition(
                    previous.last < run.first, "run \(run.first) behind \(previous.last)")
            }
            sum += run.bytes
            previous = run
        }
        precondition(sum == bytes, "runs of \(sum) B, counted \(bytes) B")
        precondition(lastIndex == previous?.last, "the last run does not end at the last index")
    }
}

extension ArraySlice {
    /// Returns the first index whose element is in the second half. All later elements must be in
    /// the second half too.
    fileprivate func partitioningIndex(where isInSecondHalf: (Element) -> Bool) -> Int {
        var low = startIndex
        var high = endIndex
        while low < high {
            let middle = low + (high - low) / 2
            if isInSecondHalf(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
