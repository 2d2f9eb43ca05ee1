internal import TenonCore
package import TenonStore

/// The keys that a command or an entry reads, and the facts that the tables have about them.
///
/// The set keeps no block. Of most values, it keeps only the version and the size. So its memory
/// follows the size of the entry, however large the values are (Rule S9).
///
///     while let read = reads.lookUp(in: machine) { reads.add(try read.run()) }
///
/// A read asks the memtables first. So the facts outlast writes and compactions, but not a flush.
package final class ReadSet {
    private struct LookUp {
        var key: StoreKey
        var comparedCount: Int?
        var mayAnswer = false
        /// Whether the running command waits for the bytes.
        var isDemanded = false
        var search = TableSearch()
    }

    /// The size up to which a value always comes with its bytes. The number of an addition fits.
    private static let smallBytesMax = 64
    /// The size of the set up to which it keeps values that an answer may need, in bytes.
    private static let spareBytesMax = 1 << 20
    /// The approximate memory of a fact beside its key and value, in bytes.
    private static let factBytes = 96
    /// The largest number of keys whose blocks one load asks for.
    private static let missingMax = 256

    private var reads: [KeyRead]
    /// The number of ``reads`` whose look-ups have begun.
    private var begun = 0
    /// The unfinished look-ups. The last one is next.
    private var unfinished: [LookUp] = []
    /// The values in the tables, for the keys that no memtable had.
    private var facts = TableFacts()
    /// The values that only the running command needs.
    private var demanded = TableFacts()
    /// The index of the store's last flush at the first look-up; nil before.
    private var flush: LogIndex?
    private var loaded: PinnedBlocks?
    /// The search of the last command that has scanned ranges.
    private var phantoms: PhantomSearch?
    /// The blocks for which the running command waits.
    private(set) var awaited: BlockRead?

    /// The memory of the facts, in bytes.
    package private(set) var bytes = 0
    /// The size of the values that the commands may return. A key counts once for each read.
    package private(set) var answerBytes = 0
    /// The size of the values that were found in tables. Each key counts once.
    package private(set) var tableBytes = 0
    /// The bytes of values that were copied so far, which measure the work on the event loop.
    package private(set) var copiedBytes = 0

    package init(_ reads: [KeyRead] = []) { self.reads = reads }

    /// The number of reads, with repetitions.
    package var count: Int { reads.count }

    /// The first keys of the reads.
    var upcomingKeys: UpcomingKeys {
        var keys = UpcomingKeys(expecting: count)
        let all = reads
        let span = all.span
        for place in span.indices where !keys.isFull { keys.add(read: span[place].key) }
        return keys
    }

    // MARK: Before the apply

    /// Takes the blocks of a load. The next look-up releases them.
    package func add(_ blocks: LoadedBlocks) {
        if let phantoms, phantoms.awaited != nil { return phantoms.add(blocks) }
        loaded = loaded ?? PinnedBlocks()
        loaded?.add(blocks)
    }

    /// Adds the reads of another command. Neither set lacks a block.
    package func formUnion(_ other: ReadSet) {
        precondition(
            begun == count && other.begun == other.count && other.unfinished.isEmpty,
            "a union after \(begun) of \(count), and \(other.begun) of \(other.count) reads")
        if reads.isEmpty { reads = other.reads } else { reads += other.reads }
        begun = reads.count
        if facts.isEmpty { facts = other.facts } else { facts.formUnion(other.facts) }
        if let theirs = other.flush { flush = min(flush ?? theirs, theirs) }
        bytes += other.bytes
        answerBytes += other.answerBytes
    }

    /// Continues the look-ups. Returns the next blocks to load; nil if no block is missing.
    package func lookUp(in machine: StateMachine) -> BlockRead? {
        lookUp(in: machine, missingMax: ReadSet.missingMax)
    }

    /// Continues the look-ups up to the first missing block. Returns whether all have finished.
    package func findsAllInMemory(of machine: StateMachine) -> Bool {
        lookUp(in: machine, missingMax: 1) == nil
    }

    private func lookUp(in machine: StateMachine, missingMax: Int) -> BlockRead? {
        flush = flush ?? machine.store.flushed?.index ?? .zero
        defer { loaded = nil }
        if begun == 0, count >= UpcomingKeys.countMin { machine.store.prefetch(upcomingKeys) }
        passKeysInMemory(of: machine)
        guard begun < reads.count || !unfinished.isEmpty else { return nil }
        var missing = BlockRead()
        var waiting: [LookUp] = []
        while waiting.count < missingMax, var next = takeLookUp(in: machine) {
            guard let read = finish(&next, in: machine.store) else { continue }
            missing.merge(read)
            waiting.append(next)
        }
        guard !waiting.isEmpty else { return nil }
        unfinished += waiting.reversed()
        return missing
    }

    /// Finishes the next reads, up to the first key that needs a block.
    private func passKeysInMemory(of machine: StateMachine) {
        guard begun < reads.count, unfinished.isEmpty, !machine.expiries.mayExist else { return }
        let (reads, store, bounds) = (reads, machine.store, machine.bounds)
        var (next, found) = (begun, 0)
        while next < reads.count {
            guard reads[next].purpose != .lifetime else {
                next += 1
                continue
            }
            let key = StoreKey.user(reads[next].key)
            guard bounds.contains(key.bytes) else { break }
            if let entry = store.newestUnflushed(key) {
                if reads[next].purpose == .answer, !entry.isDeleted { found += entry.count }
            } else {
                guard !store.tablesMayContain(key) else { break }
                if facts.set(nil, for: key) { bytes += ReadSet.factBytes + key.bytes.count }
            }
            next += 1
        }
        begun = next
        answerBytes += found
    }

    private func takeLookUp(in machine: StateMachine) -> LookUp? {
        while unfinished.isEmpty, begun < reads.count {
            let read = reads[begun]
            begun += 1
            if machine.expiries.mayExist {
                unfinished.append(LookUp(key: LifetimeRow.key(of: read.key)))
            }
            guard read.purpose > .lifetime,
                machine.owns(read.key) || machine.merge.isInTransit(read.key)
            else { continue }
            return LookUp(
                key: .user(read.key), comparedCount: read.comparedCount,
                mayAnswer: read.purpose == .answer)
        }
        return unfinished.popLast()
    }

    /// Finishes a look-up, or returns the block that it lacks.
    private func finish(_ lookUp: inout LookUp, in store: Store) -> BlockRead? {
        var missing: BlockRead?
        let found = store.newest(lookUp.key) { _ in
            false
        } inTables: {
            if let known = fact(of: lookUp.key),
                known.map({ $0.bytes != nil || !keeps($0.count, for: lookUp) }) ?? true
            {
                return known
            }
            let blocks = loaded ?? PinnedBlocks()
            loaded = blocks
            switch store.newestInTables(lookUp.key, &lookUp.search, blocks: blocks) {
            case .ready(let value): return note(value, for: lookUp)
            case .needs(let read):
                missing = read
                return nil
            }
        }
        if lookUp.mayAnswer { answerBytes += found?.count ?? 0 }
        return missing
    }

    private func keeps(_ count: Int, for lookUp: LookUp) -> Bool {
        count <= ReadSet.smallBytesMax || count == lookUp.comparedCount || lookUp.isDemanded
            || lookUp.key.space == .system
            || lookUp.mayAnswer && bytes + count <= ReadSet.spareBytesMax
    }

    private func note(_ found: NewestValue?, for lookUp: LookUp) -> NewestValue? {
        var value = found
        value?.bytes = keeps(found?.count ?? 0, for: lookUp) ? found?.bytes?.compacted() : nil
        let kept = value?.bytes?.count ?? 0
        copiedBytes += kept
        if lookUp.isDemanded {
            demanded.set(value, for: lookUp.key)
        } else {
            if facts.set(value, for: lookUp.key) {
                tableBytes += value?.count ?? 0
            }
            bytes += ReadSet.factBytes + lookUp.key.bytes.count + kept
        }
        return value
    }

    private func fact(of key: StoreKey) -> NewestValue?? { demanded[key] ?? facts[key] }

    // MARK: During the apply

    /// Continues like ``lookUp(in:)``, but starts again if a flush has outdated the facts.
    func refresh(in machine: StateMachine) -> BlockRead? {
        awaited = nil
        if let flush, flush != machine.store.flushed?.index ?? .zero {
            (self.flush, begun, unfinished) = (nil, 0, [])
            (facts, demanded) = (TableFacts(), TableFacts())
            (bytes, answerBytes, tableBytes) = (0, 0, 0)
        }
        return lookUp(in: machine)
    }

    /// Keeps the bytes of `keys` until ``endCommand()``. Returns false if blocks are ``awaited``.
    func demand(_ keys: [StoreKey], in machine: StateMachine) -> Bool {
        unfinished += keys.reversed().map { LookUp(key: $0, isDemanded: true) }
        awaited = lookUp(in: machine)
        return awaited == nil
    }

    /// Continues the search in the scanned ranges of the command at `version`. Returns false if the
    /// command must pause.
    func searchRanges(
        of transaction: Transaction, at version: Timestamp, in store: Store, _ run: inout EntryRun
    ) -> Bool {
        if phantoms?.version != version { phantoms = PhantomSearch(for: transaction, at: version) }
        while let phantoms, !phantoms.isFinished {
            guard awaited == nil, run.hasRoom() else { return false }
            let work = phantoms.step(in: store)
            run.workBytes += work
            copiedBytes += work
            awaited = phantoms.awaited
        }
        return true
    }

    /// Whether the finished search of the command at `version` has found a phantom.
    func hasPhantom(at version: Timestamp) -> Bool {
        guard let phantoms, phantoms.version == version, phantoms.isFinished else {
            preconditionFailure("the command at \(version) has not searched its ranges")
        }
        return phantoms.hasFound && !isPlanted(.phantomPasses)
    }

    func endCommand() {
        if !demanded.isEmpty { demanded = TableFacts() }
    }

    /// Returns the newest value of a key. The value has its bytes if it is small, or if it has the
    /// size `count` and was demanded or named by a condition.
    func value(of key: Bytes, withBytesIf count: Int? = nil, in store: Store) -> NewestValue? {
        store.newest(.user(key)) { size in
            guard size <= ReadSet.smallBytesMax || size == count else { return false }
            copiedBytes += size
            return true
        } inTables: {
            guard let known = fact(of: .user(key)) else {
                preconditionFailure("a command reads a key that is none of \(self.count) reads")
            }
            return known
        }
    }

    /// Returns the number of a key, which is 0 without a value; nil if the value is no number.
    func number(of key: Bytes, in store: Store) -> Int64? {
        if let entry = store.newestUnflushed(.user(key)) {
            return entry.isDeleted ? 0 : entry.number
        }
        guard let value = value(of: key, in: store) else { return 0 }
        // A value without its bytes is too long for a number.
        return value.bytes.flatMap(Addition.number)
    }

    /// Returns the row with the expiry of a key. A row lacks a fact if the tablet had no expiries
    /// at the time of the look-up. No table has the row then.
    func lifetimeRow(of key: Bytes, in store: Store) -> LifetimeRow {
        let row = LifetimeRow.key(of: key)
        let found = store.newest(row, wantsBytes: { _ in true }, inTables: { fact(of: row) ?? nil })
        return LifetimeRow(of: key, found?.bytes)
    }
}

extension NewestValue {
    /// The value for an answer; nil without its bytes.
    var stored: StoredValue? { bytes.map { StoredValue(bytes: $0, version: version) } }
}

extension Condition {
    /// Whether the condition holds. A value of the compared size has its bytes.
    func holds(ofNewest value: NewestValue?) -> Bool {
        guard let value else { return holds(of: nil) }
        if let comparedCount {
            guard comparedCount == value.count else { return false }
            precondition(value.bytes != nil, "a comparison without its \(value.count) B")
        }
        return holds(of: value.stored ?? StoredValue(bytes: Bytes(), version: value.version))
    }
}
