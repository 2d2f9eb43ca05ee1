package import TenonCore
import TenonPeerWire
import TenonRaft

/// The replicas that this node had, and the replicas that are being opened or removed.
/// ``TabletTable`` has the open replicas.
///
/// A node must never create a replica that it had before. The new replica would have forgotten its
/// votes and entries, and could take part in a second majority (Rule I3).
package struct ReplicaInventory {
    /// Tablets whose replica did not open at the node's start because of damage, with the reason.
    /// Such a replica takes part in nothing until the tablet replaces it (Rule L2).
    package private(set) var damaged: [TabletID: String]
    /// For each tablet that lost a replica here: the lowest number that a new replica may have.
    private var lowestAllowed: [TabletID: ReplicaID]
    /// Whether this start found that the log had lost records that no batch header lists. Any
    /// replica may have been in these records. A later start may no longer find the loss. Also true
    /// if the ``LossNote`` of an earlier start is lost.
    private let isLogSuspect: Bool
    /// The highest tablet whose replica may be lost without a trace (``LossNote``); 0 if the log
    /// never had such a loss.
    private var forgottenThrough: TabletID
    /// The directory copies that ``rememberLoss(through:)`` still takes into account.
    private var lossNotesLeft = 2
    /// Entries after the last flushes that the log had lost when the node started.
    package let lostEntryCount: UInt64
    /// Replicas that a job is opening.
    private var opening: [TabletID: ReplicaID] = [:]
    /// Removed replicas whose tombstones are on their way to the log, in order.
    private var removing: [TabletID: [ReplicaID]] = [:]

    package init(
        damaged: [TabletID: String], tombstones: [TabletID: ReplicaID], isLogSuspect: Bool,
        forgottenThrough: TabletID, lostEntryCount: UInt64
    ) {
        self.damaged = damaged
        lowestAllowed = tombstones
        self.isLogSuspect = isLogSuspect
        self.forgottenThrough = forgottenThrough
        self.lostEntryCount = lostEntryCount
    }

    /// Whether ``rememberLoss(through:)`` would return a note.
    var isLossToRemember: Bool { isLogSuspect && lossNotesLeft > 0 }

    /// Remembers the loss that this start found, because a later start may no longer find it.
    ///
    /// The first call has the saved copy of the directory, which can be old. The second call has
    /// the first copy that arrives after the start, with all tablets of the lost records. Later
    /// calls do nothing, because newer tablets had no replica in these records.
    ///
    /// - Parameter lastTablet: the highest tablet that this node knows.
    /// - Returns: the note for the log; nil if there is nothing to remember.
    mutating func rememberLoss(through lastTablet: TabletID) -> LossNote? {
        guard isLossToRemember else { return nil }
        lossNotesLeft -= 1
        forgottenThrough = max(forgottenThrough, lastTablet)
        return LossNote(lastTablet: forgottenThrough)
    }

    // MARK: Creating

    /// Whether a replica with this number, or a higher one, was removed from here.
    func isUsedUp(_ record: ReplicaRecord) -> Bool {
        guard let lowest = lowestAllowed[record.tablet], !isPlanted(.replicaAddedUnderOldID) else {
            return false
        }
        return record.replica < lowest
    }

    /// Whether this node can know that it never had a replica. A learner has promised nothing, so
    /// only voters need certainty.
    func mayCreate(_ record: ReplicaRecord) -> Bool {
        guard damaged[record.tablet] == nil else { return false }
        return !isVoter(record) || !isLogSuspect && !mayBeForgotten(record)
    }

    /// Lists a voter as damaged if this node may have had the voter before. The status then shows
    /// that the tablet lacks this replica.
    mutating func closeIfForgotten(_ record: ReplicaRecord) {
        guard damaged[record.tablet] == nil, !mayCreate(record) else { return }
        damaged[record.tablet] =
            "this node's log lost records, maybe of this replica: move the replica to another node"
    }

    /// Whether this node may have had this voter, and lost all its records.
    func mayBeForgotten(_ record: ReplicaRecord) -> Bool {
        isVoter(record) && record.tablet <= forgottenThrough
    }

    /// Whether a damaged replica prevents the creation of a new learner. False for a voter, because
    /// the damaged replica can be this voter.
    func isBlocked(_ record: ReplicaRecord) -> Bool {
        damaged[record.tablet] != nil && !isVoter(record)
    }

    private func isVoter(_ record: ReplicaRecord) -> Bool {
        record.membership.incoming.contains { $0.replica == record.replica }
    }

    /// Whether a replica is neither damaged nor removed here.
    func isNeitherDamagedNorRemoved(_ record: ReplicaRecord) -> Bool {
        damaged[record.tablet] == nil
            && record.replica >= lowestAllowed[record.tablet] ?? .none
    }

    package var isOpeningAny: Bool { !opening.isEmpty }
    func isOpening(_ tablet: TabletID) -> Bool { opening[tablet] != nil }
    func isRemoving(_ tablet: TabletID) -> Bool { removing[tablet] != nil }

    mutating func beginOpening(_ record: ReplicaRecord) {
        let tablet = record.tablet
        let replica = record.replica
        precondition(
            opening[tablet] == nil,
            "tablet \(tablet): replica \(replica) is opened while another replica is being opened")
        precondition(
            !isUsedUp(record), "tablet \(tablet): replica \(replica) is created after its removal")
        precondition(
            damaged[tablet] == nil,
            "tablet \(tablet): replica \(replica) is created beside a damaged replica")
        opening[tablet] = replica
    }

    mutating func endOpening(_ tablet: TabletID) {
        precondition(opening[tablet] != nil, "tablet \(tablet): no job was opening its replica")
        opening[tablet] = nil
    }

    // MARK: Removing

    /// Notes that a replica is removed, so that no replica with its number or a lower number
    /// returns.
    ///
    /// - Returns: false if this was known.
    mutating func forbid(through replica: ReplicaID, of tablet: TabletID) -> Bool {
        let lowest = max(lowestAllowed[tablet] ?? .none, replica.next)
        guard lowest != lowestAllowed[tablet] else { return false }
        lowestAllowed[tablet] = lowest
        damaged[tablet] = nil
        return true
    }

    /// Notes that the tombstone of a replica is on its way to the log.
    mutating func beginRemoving(_ replica: ReplicaID, of tablet: TabletID) {
        let lowest: ReplicaID = lowestAllowed[tablet] ?? .none
        precondition(
            replica < lowest,
            "tablet \(tablet): replica \(replica) is removed, but replicas from \(lowest) on may "
                + "return")
        removing[tablet, default: []].append(replica)
    }

    /// Returns the replica whose tombstone has become durable. Tombstones become durable in order.
    mutating func takeRemoved(_ tablet: TabletID) -> ReplicaID {
        guard var replicas = removing.removeValue(forKey: tablet) else {
            preconditionFailure("tablet \(tablet): a tombstone of no removed replica is durable")
        }
        let replica = replicas.removeFirst()
        if !replicas.isEmpty { removing[tablet] = replicas }
        return replica
    }
}
