import TenonClient
import TenonCore

/// The write that takes back the write of one commit to one key.
struct UndoStep: Sendable {
    enum State: Hashable, Sendable {
        /// Only chosen commits have written the key since.
        case open
        /// A write with this version has brought the earlier value back. It may be from an undo.
        case reversed(Timestamp)
        /// A write with this version has replaced the value.
        case overwritten(Timestamp)
    }

    let key: Bytes
    /// The value before the commit, and the value that the commit has left; nil for no value.
    let before: KeyWrites.Value?
    let after: KeyWrites.Value?
    var state = State.open
    /// Holds until somebody writes the key again. It is valid unless the key is overwritten.
    var unwritten = Condition.absent

    /// The version of the write that has brought the earlier value back; nil if there is none.
    var reversal: Timestamp? { if case .reversed(let version) = state { version } else { nil } }

    /// The size in memory, in bytes.
    var byteCount: Int {
        MemoryLayout<Self>.stride + 96 + key.count + (before?.bytes.count ?? 0)
            + (after?.bytes.count ?? 0)
    }
}

/// The versions at which this undo, or the interrupted one before it, may have written.
struct OwnWrites: Sendable {
    var versions: Set<Timestamp> = []
    /// The time from the start of the interrupted undo to the start of this one.
    var resumed: Range<Timestamp>?

    func mayHave(_ version: Timestamp) -> Bool {
        versions.contains(version) || resumed?.contains(version) == true
    }
}

/// The steps that undo some of the chosen commits, as far as they fit into memory.
struct UndoSteps {
    /// The facts that decide about the steps.
    struct Scope {
        /// The versions of the commits whose steps are wanted.
        var wanted: ClosedRange<Timestamp>
        /// The chosen commits that are not known to stay.
        var chosen: Set<Timestamp>
        /// The version up to which the history is read.
        var present: Timestamp
        /// Whether values that are past their time stay (Rule H1).
        var keepsOverdue: Bool
        var own: OwnWrites
    }

    /// The steps of each commit, in the order of keys.
    private(set) var ofCommits: [Timestamp: [UndoStep]] = [:]
    /// The keys that each commit has written without a change, after an older commit's change.
    private var idleKeys: [Timestamp: [Bytes]] = [:]
    private(set) var byteCount = 0
    /// The keys that did not fit; nil if all have.
    private(set) var rest: KeyInterval?
    let present: Timestamp
    let own: OwnWrites

    /// Collects the steps for `keys`, until they have `bytesMax`.
    init(for keys: KeyInterval, _ scope: Scope, in history: KeyspaceHistory, bytesMax: Int)
        async throws
    {
        (present, own) = (scope.present, scope.own)
        // Each step of a key can be reversed by one write, and one more write overwrites the rest.
        var reader = KeyWrites(
            of: keys, after: scope.wanted.lowerBound.previous, through: present, in: history,
            lastChosen: scope.chosen.max() ?? scope.wanted.upperBound,
            laterMax: scope.chosen.count + 1)
        while let (key, first, writes) = try await reader.next() {
            guard byteCount < bytesMax else {
                rest = KeyInterval(lower: key.compacted(), upper: keys.upper)
                return
            }
            add(writes, to: key.compacted(), after: first, scope)
        }
    }

    /// Returns all keys that a commit must keep from older commits, if it stays.
    func keys(of commit: Timestamp) -> [Bytes] {
        ofCommits[commit, default: []].map(\.key) + idleKeys[commit, default: []]
    }

    private mutating func add(
        _ writes: [KeyWrites.Write], to key: Bytes, after first: KeyWrites.Value?, _ scope: Scope
    ) {
        var stack = StepStack()
        var value = first
        for write in writes {
            if !scope.chosen.contains(write.version) {
                stack.follow(write, mayBeOwn: scope.own.mayHave(write.version))
            } else if let step = Self.step(of: key, from: value, to: write.value, scope) {
                stack.push(step, of: write.version)
            } else if !stack.isEmpty, scope.wanted.contains(write.version) {
                idleKeys[write.version, default: []].append(key)
                byteCount += MemoryLayout<Bytes>.stride
            }
            value = write.value
        }
        for (commit, var step) in stack.finish() where scope.wanted.contains(commit) {
            if let last = writes.last, last.value != nil { step.unwritten = .version(last.version) }
            ofCommits[commit, default: []].append(step)
            byteCount += step.byteCount
        }
    }

    /// Returns nil if the write needs no undo.
    private static func step(
        of key: Bytes, from old: KeyWrites.Value?, to new: KeyWrites.Value?, _ scope: Scope
    ) -> UndoStep? {
        let isOverdue = !scope.keepsOverdue && old?.due.map { $0 <= scope.present } == true
        let before = isOverdue ? nil : old
        guard before != new else { return nil }
        // Later records of a table rely on the schema that its first record has brought.
        if before == nil, let new, StoredTable(schema: new.bytes, at: key) != nil { return nil }
        func compacted(_ value: KeyWrites.Value?) -> KeyWrites.Value? {
            value.map { KeyWrites.Value(bytes: $0.bytes.compacted(), due: $0.due) }
        }
        return UndoStep(key: key, before: compacted(before), after: compacted(new))
    }
}
