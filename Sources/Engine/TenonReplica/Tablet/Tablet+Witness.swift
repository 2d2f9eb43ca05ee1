import TenonCore
import TenonKV
import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonStore
import TenonWire

/// The state that only a witness needs.
struct WitnessState {
    /// Bytes of the committed entries since the last flush.
    var bytesPassed = 0
    /// Whether the current flush records the state that a leader has sent instead of a snapshot.
    var isTakingMetadata = false
    /// The last entry through which the witness has checked for entries to drop.
    var lookedThrough = LogIndex.zero
}

/// A witness: a replica that votes and keeps the log, but stores no data (Rule C7).
///
/// A witness works like every other replica, except that it does not run the commands of committed
/// entries. Its store stays empty. Its flushes record only the position in the log, so restarts,
/// trims and splits need no special code.
extension Tablet {
    /// Whether this replica is a witness. This never changes, so the replica's record and its log
    /// agree.
    package var isWitness: Bool { record.isWitness }

    /// Whether this replica refuses reads because it has no data.
    var refusesAsWitness: Bool { isWitness && !isPlanted(.witnessServes) }

    /// Skips the commands of a committed entry. Requests a flush as often as a replica with data
    /// would, because only flushed entries can be dropped.
    func skip(_ entry: Entry) throws(KVError) {
        try machine.skip(entry)
        witness.bytesPassed += entry.encodedBytes
        if witness.bytesPassed >= configuration.store.memtableBytesMax { storeWork.wantFlush() }
    }

    // MARK: Entries that a witness may drop

    /// Returns the last entry that this witness may drop. Usually, this is the last entry that
    /// voters with data in two sites have on disk.
    ///
    /// If the node's log has no space left, the witness may drop all flushed entries. A witness
    /// that cannot write new entries counts for no majority. ``witnessRisk`` then reports the
    /// danger.
    func droppable(flushed: LogIndex) -> LogIndex {
        if isPlanted(.witnessDropsEarly) { return flushed }
        guard trimmer.mode != .usual, logShare.isShort, flushed > raft.heldInTwoSites else {
            return raft.heldInTwoSites
        }
        reached(.witnessDroppedEarly)
        return flushed
    }

    /// Whether the witness may drop more entries than at the last check.
    ///
    /// Like other replicas, a witness keeps some entries for followers that were away. As a leader,
    /// it may have to bring such a follower up to date.
    func canDropMore() -> Bool {
        guard isWitness, raft.heldInTwoSites > witness.lookedThrough else { return false }
        witness.lookedThrough = raft.heldInTwoSites
        return raft.payloadBytes > trimmer.retainedBytes
    }

    /// A warning if this witness has dropped entries that voters with data in two sites may lack;
    /// nil otherwise. A leader tells the witness which entries these voters have, also after a
    /// restart.
    var witnessRisk: String? {
        let dropped = raft.basePosition.index
        guard isWitness, dropped > raft.heldInTwoSites else { return nil }
        return "AT RISK: this witness has dropped entries through \(dropped), and copies in two "
            + "places are known to have those through \(raft.heldInTwoSites) only: let a copy "
            + "elsewhere catch up"
    }

    // MARK: Refusals

    var witnessHasNoData: Refusal {
        Refusal(
            .unavailable, "this replica of tablet \(id) is a witness and has no data: ask another",
            leader: leaderNode)
    }

    var witnessLeads: Refusal {
        Refusal(
            .unavailable,
            "a witness leads tablet \(id) until a voter with data has its log: try again",
            retryAfterMilliseconds: 50)
    }
}
