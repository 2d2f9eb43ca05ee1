package import TenonCore

/// The ordered, versioned storage of a tablet: a log-structured merge tree in a folder.
///
/// Writes go to a memtable. The store has no write-ahead log of its own, because the Raft log keeps
/// the entries until they are flushed. A flush saves the index of the last flushed entry
/// (``FlushRecord``).
///
/// Only one thread at a time uses the store. The methods never wait for the disk (Rule S9): reads
/// return the blocks that they lack, and jobs do all blocking work. Only static methods block, such
/// as ``open(fileSystem:directory:configuration:cache:keyring:)``.
///
/// The folder:
///
///     MANIFEST                      the list of tables (``Manifest``)
///     00000000000000000007.table    a sorted table (``TableFooter``)
///     incoming/                     a snapshot that is being received
package final class Store {
    /// The sizes and limits of this store.
    package let configuration: StoreConfiguration
    var folder: StoreFolder
    private(set) var cache: CacheAccess

    /// The memtable that receives the writes.
    var memtable: Memtable
    /// The full memtable that a flush writes to tables, with the record of this flush; nil if no
    /// flush is due.
    var frozen: (memtable: Memtable, record: FlushRecord)?
    /// The open tables.
    var levels: Levels
    /// The manifest on disk: the tables, the flush record and the history floor.
    var manifest: Manifest
    /// The history floor. No read is below this version, and compactions drop data that no read at
    /// or above this version sees (Rule S4).
    package internal(set) var historyFloor: Timestamp

    /// The range of user keys that belong to the tablet; nil if all keys do. Tables may still
    /// contain other keys after a split. No read asks for these keys, and merges drop them.
    var userRange: UserKeyRange?
    /// The cluster version in force, which limits the formats of new tables (Rule U1).
    package var logic = ClusterVersion.first

    /// Increases whenever a job changes the tables.
    package internal(set) var contentGeneration: UInt64 = 0
    /// Whether there may be tables that contain only keys of other tablets.
    var mayHaveForeignTables = false
    /// Whether tables that reach beyond ``userRange`` are rewritten at once (``shed(from:)``).
    var isShedding = false
    /// Whether ``incomingDirectory`` has the files of an interrupted snapshot, with which the next
    /// snapshot may continue. The caller removes the folder if no snapshot comes.
    package var hasSnapshotRemains = false
    /// The compaction that the last call of ``nextJob(canBegin:hasTurn:)`` has held back.
    package internal(set) var waitingCompaction: CompactionUrgency?
    /// The jobs that have begun and not ended.
    var jobsOut = RunningJobs()
    var rekeying: Rekeying
    var picker = CompactionPicker()
    let garbage = GarbageCollector()
    /// The deleted keys that scans skip.
    var deadSpans = DeadSpans()
    /// The disk space for merges. A node gives the same object to all its stores.
    package var space = MergeSpace()
    /// Limits writes while the memtable is full and the previous memtable is not flushed yet.
    var memtablePace = WritePace()
    /// Limits writes while level 0 has many tables.
    var levelZeroPace = WritePace()
    /// Counters of the jobs and writes so far.
    var counters = StoreCounters()
    /// Memory for the prefixed key of a get (``withPrefixed(_:_:)``).
    var keyBuffer: [UInt8] = []

    init(
        folder: StoreFolder, configuration: StoreConfiguration, cache: BlockCache,
        manifest: Manifest, levels: Levels
    ) {
        self.folder = folder
        self.configuration = configuration
        self.cache = CacheAccess(cache)
        self.manifest = manifest
        self.levels = levels
        rekeying = Rekeying(manifestKey: manifest.isFounded ? folder.currentKey : nil)
        historyFloor = manifest.historyFloor
        memtable = Memtable(after: levels.newestVersion, configuration)
    }

    /// The path of the store's folder.
    package var directory: String { folder.path }
    /// The path of the folder for a snapshot that is being received.
    package var incomingDirectory: String { folder.incoming.path }
    /// The newest version in any table; zero without tables.
    ///
    /// - Complexity: O(tables).
    package var newestFlushedVersion: Timestamp { levels.newestVersion }
    /// The record of the newest flush; nil before the first flush. The replica still needs the log
    /// after this record.
    package var flushed: FlushRecord? { manifest.flush }

    /// Continues with another block cache. The caller has no read under way, because loaded blocks
    /// carry the store's number in the previous cache.
    package func use(_ cache: BlockCache) {
        self.cache = CacheAccess(cache)
    }

    /// Lets another thread read and write the store, until ``settleCacheChanges()``. Meanwhile the
    /// store leaves the shared block cache unchanged, and so must all other users of the cache.
    package func deferCacheChanges() { cache.deferChanges() }

    /// Tells the block cache which blocks the store has used since ``deferCacheChanges()``. The
    /// event loop calls this method after all threads have ended, in a fixed order of the stores.
    package func settleCacheChanges() { cache.settleChanges() }

    // MARK: Writing

    /// Writes a value. Versions never decrease from call to call. If a transaction writes a key
    /// twice at the same version, the later write wins.
    package func put(_ key: StoreKey, _ value: Bytes, at version: Timestamp) {
        counters.bytesTaken += key.bytes.count + value.count
        noteValue(of: key)
        memtable.insert(key, value, at: version)
    }

    /// Deletes a key, which need not exist.
    package func delete(_ key: StoreKey, at version: Timestamp) {
        memtable.insert(key, nil, at: version)
    }

    /// Writes a value, or deletes the key if `value` is nil. Other keys may have newer versions
    /// already, but this key has none. A transaction over tablets writes this way (Rule S10).
    package func writeLate(_ key: StoreKey, _ value: Bytes?, at version: Timestamp) {
        counters.bytesTaken += key.bytes.count + (value?.count ?? 0)
        if value != nil { noteValue(of: key) }
        memtable.insertLate(key, value, at: version)
    }

    @inline(__always)
    private func noteValue(of key: StoreKey) {
        if !deadSpans.isEmpty { withPrefixed(key) { deadSpans.noteValue(of: $0) } }
    }

    /// Deletes all versions below `version` of the keys from `lower` up to `upper`, not included.
    ///
    /// The store writes a single range tombstone. A transaction deletes its ranges before its other
    /// writes, which stay visible. The memtable must not be frozen in between.
    ///
    /// - Parameters:
    ///   - logic: the cluster version of the command, which limits the formats (Rule U1).
    ///   - isLate: whether keys outside the range may have newer versions already.
    package func deleteRange(
        from lower: StoreKey, to upper: StoreKey, at version: Timestamp,
        logic: ClusterVersion = .newest, isLate: Bool = false
    ) {
        memtable.insertTombstone(
            from: lower.prefixed, to: upper.prefixed, at: version, logic: logic, isLate: isLate)
    }

    // MARK: Flush and history

    /// Memory of the memtables in bytes, including the frozen memtable.
    package var memtableBytes: Int { memtable.bytes + frozenBytes }

    /// Memory of the frozen memtable in bytes; 0 if there is none.
    package var frozenBytes: Int { frozen?.memtable.bytes ?? 0 }

    /// Whether the memtable is full and can be frozen now.
    package var wantsFlush: Bool {
        memtable.bytes >= configuration.memtableBytesMax && canFreeze
    }

    /// Whether no frozen memtable is waiting to be flushed.
    package var canFreeze: Bool { frozen == nil }

    /// Freezes the memtable for a flush. The next flush job writes the memtable to tables, and
    /// saves `record` with the data.
    ///
    /// The caller has checked ``canFreeze``, and that the log is durable up to the index of
    /// `record` (Rule L5). An empty memtable may be frozen too: its flush only updates the record.
    ///
    /// - Complexity: O(1).
    package func freezeMemtable(flush record: FlushRecord) {
        precondition(canFreeze, "a second frozen memtable, at log index \(record.index)")
        precondition(
            record.payload.count <= FlushRecord.payloadBytesMax,
            "a flush record of \(record.payload.count) B")
        if let flushed {
            precondition(
                record.index >= flushed.index,
                "a flush at \(record.index) after one at \(flushed.index)")
        }
        memtable.freeze()
        frozen = (memtable, record)
        memtable = Memtable(after: memtable.lastVersion, configuration)
    }

    /// Allows merges to drop user keys below `lower`, and from `upper` on. No read asks for these
    /// keys any more. This holds after a restart too, because the newest flush has recorded the new
    /// range.
    package func restrict(toUserKeysFrom lower: Bytes, upTo upper: Bytes?) {
        userRange = UserKeyRange(
            lower: StoreKey.user(lower).prefixed, upper: upper.map { StoreKey.user($0).prefixed })
        mayHaveForeignTables = true
    }

    /// Raises the history floor, which allows compactions to drop more old versions. The floor
    /// never goes down.
    package func raiseHistoryFloor(to floor: Timestamp) {
        historyFloor = max(historyFloor, floor)
    }
}
