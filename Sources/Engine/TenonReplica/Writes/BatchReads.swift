package import TenonCore
package import TenonKV

/// The keys that the commands of a batch read when they are applied (Rule Q8).
package struct BatchReads {
    /// The most keys, and the most bytes of their values, with which a batch stays together. Larger
    /// reads must let an entry close between two commands (Rule S9).
    private static let keysMax = 512
    private static let valueBytesMax = 256 << 10

    private var keys: [KeyRead] = []
    /// The commands that read keys: the place in the batch, and the places of the keys.
    private var readers: [(command: Int, keys: Range<Int>)] = []
    private var commandCount = 0

    package init() {}

    var isEmpty: Bool { keys.isEmpty }

    /// Adds the reads of the next command.
    package mutating func append(_ reads: [KeyRead]) {
        let first = keys.count
        if !reads.isEmpty { keys += reads }
        endCommand(readingFrom: first)
    }

    /// Adds the reads of the next command, if it is a plain write that passes its checks.
    package mutating func append(ifPlain command: Bytes, in bounds: KeyInterval) -> Bool {
        let first = keys.count
        guard case .some = StateMachine.checkPlain(command, in: bounds, addingReadsTo: &keys) else {
            return false
        }
        endCommand(readingFrom: first)
        return true
    }

    private mutating func endCommand(readingFrom first: Int) {
        if first < keys.count { readers.append((commandCount, first..<keys.count)) }
        commandCount += 1
    }

    /// Returns the reads of each command.
    var byCommand: [[KeyRead]] {
        var lists = [[KeyRead]](repeating: [], count: commandCount)
        for reader in readers { lists[reader.command] = Array(keys[reader.keys]) }
        return lists
    }

    /// Looks up all keys. Returns nil if one of them needs the disk, or if the reads are large.
    func findInMemory(of machine: StateMachine) -> ReadSet? {
        guard keys.count <= Self.keysMax else { return nil }
        let found = ReadSet(keys)
        guard found.findsAllInMemory(of: machine),
            found.answerBytes + found.tableBytes <= Self.valueBytesMax
        else { return nil }
        return found
    }
}
