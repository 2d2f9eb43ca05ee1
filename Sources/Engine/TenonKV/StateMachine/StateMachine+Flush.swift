package import TenonCore
package import TenonStore

extension StateMachine {
    /// The largest number of session rows that ``prepareFlush(configuration:)`` would write now. If
    /// a turn of the event loop cannot write so many, the caller first calls
    /// ``stageFlush(atMost:)``.
    /// - Complexity: O(1).
    package var unwrittenSessionRows: Int { sessions.changesMax }

    /// Writes about `rowsMax` changed session rows into the memtable, ahead of a flush. Nothing
    /// depends on these rows before the flush. The flush writes the other rows, and all rows that
    /// have changed since.
    package func stageFlush(atMost rowsMax: Int) {
        guard failure == nil else { return }
        sessions.writeChanges(to: store, at: lastVersion, atMost: rowsMax)
    }

    /// Writes the changed sessions and transactions into the memtable, and returns the record for
    /// the flush.
    ///
    /// In the same turn, before another entry is applied, the caller freezes the memtable with this
    /// record. So data, sessions, floors and digest belong to the same moment (Rules S3, L5). The
    /// caller has checked that the log is durable up to ``appliedIndex``.
    ///
    /// - Parameter configuration: the Raft group's membership at ``appliedIndex``. The state
    ///   machine does not interpret these bytes.
    /// - Throws: the error that stopped the tablet, because half an entry must not become durable.
    package func prepareFlush(configuration: Bytes) throws(KVError) -> FlushRecord {
        if let failure { throw failure }
        precondition(!isInsideEntry, "a flush inside entry \(appliedIndex.next)")
        sessions.writeChanges(to: store, at: lastVersion)
        transactions.writeChanges(to: store, at: lastVersion)
        flushedConfiguration = configuration
        flushedBounds = keptKeys
        return FlushRecord(
            index: appliedIndex, term: appliedTerm,
            payload: FlushedState(self, configuration: configuration).encoded())
    }

    /// Lets merges drop the keys outside the flushed key range. The caller calls this when the
    /// flush of ``prepareFlush(configuration:)`` is durable: no restart can then return to an older
    /// key range.
    package func flushFinished() {
        // Only a split or a cancelled merge leaves keys outside the range.
        guard let flushedBounds, generation > .first || merge.isUsed else { return }
        store.restrict(toUserKeysFrom: flushedBounds.lower, upTo: flushedBounds.upper)
    }

    /// Forgets all sessions, for ``PlantedFault/sessionsLostInSnapshot`` and
    /// ``PlantedFault/splitForgetsSessions``.
    package func loseSessions() {
        sessions = SessionTable(bounds: configuration, floor: sessions.floor)
    }

    /// Restores the state in the record of the store's newest flush.
    ///
    /// - Returns: whether there was a flush. If so, the caller restores the sessions, too.
    func restoreRecord() throws(KVError) -> Bool {
        guard let record = store.flushed else { return false }
        do throws(DecodingError) {
            let flushed = try FlushedState(record.payload)
            guard flushed.tablet == tablet else {
                throw .malformed("of tablet \(flushed.tablet), in the folder of \(tablet)")
            }
            // The next write gets a version just above `lastVersion`. The store would refuse this
            // version if a table were newer.
            guard store.newestFlushedVersion <= flushed.lastVersion else {
                throw .malformed("tables are newer than version \(flushed.lastVersion)")
            }
            appliedIndex = record.index
            appliedTerm = record.term
            lastVersion = flushed.lastVersion
            historyFloor = flushed.historyFloor
            rulesFloor = flushed.rulesFloor
            merge = flushed.merge
            expiries.wasAdopted = flushed.isAdopted
            transactions.restore(flushed.forgotten, flushedAt: lastVersion)
            logDigest = flushed.logDigest
            if let extent = flushed.extent {
                bounds = extent.bounds
                generation = extent.generation
                lastSplit = extent.lastSplit
            }
            flushedConfiguration = flushed.configuration.compacted()
            sessions = SessionTable(bounds: configuration, floor: flushed.sessionFloor)
        } catch {
            if case .unknownKind(_, let value) = error {
                throw .store(
                    .unknownFormat(file: store.directory, version: Int(clamping: value)))
            }
            throw .damagedState("flush record: \(error)")
        }
        store.raiseHistoryFloor(to: historyFloor)
        flushedBounds = keptKeys
        flushFinished()
        return true
    }

    /// Restores the sessions or the transactions in a page of system keys.
    func restoreRows(from page: StorePage) throws(KVError) {
        for item in page.items {
            let (key, value) = (item.key.bytes, item.stored.bytes)
            let isTransaction = TransactionTable.isRow(key)
            do throws(DecodingError) {
                if isTransaction {
                    try transactions.restore(key: key, value: value)
                } else {
                    try sessions.restore(key: key, value: value)
                }
            } catch {
                throw .damagedState("\(isTransaction ? "transaction" : "session"): \(error)")
            }
        }
    }
}
