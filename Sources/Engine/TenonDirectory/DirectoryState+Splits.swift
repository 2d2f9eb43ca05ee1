import TenonCore
import TenonPlacement
import TenonWire

/// Splits of tablets, as records of the directory:
///
/// 1. The directory stores a `TabletSplit` record, with an unused number for the new tablet
///    (Rule I3).
/// 2. The controller tells the tablet's nodes to split the tablet, until the leader reports the new
///    key range.
/// 3. One transaction then records both tablets, so every key always has a tablet.
/// 4. When the new tablet has reported a leader, the directory deletes the `TabletSplit` record.
///
/// Until the last step, no new change of members is planned, and neither tablet can be split
/// again.
///
/// If the keyspace is dropped meanwhile, the controller also removes the planned replicas of the
/// new tablet. Their tombstones keep a late split from creating them.
extension DirectoryState {
    /// Adds the record of a split that an operator ordered.
    func split(
        _ id: TabletID, at key: Bytes, _ numbers: DirectoryNumbers,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        guard id != .directory else { throw invalid("the directory, tablet 1, cannot be split") }
        guard let tablet = tablet(id) else { throw noTablet(id) }
        guard tablet.keyspace != .audit else { throw invalid("the audit log cannot be split") }
        guard let keyspace = directory.keyspace(tablet.keyspace), !keyspace.isDropped else {
            throw invalid("the keyspace of tablet \(id) is dropped")
        }
        guard key > tablet.lower, tablet.upper.map({ key < $0 }) ?? true else {
            throw invalid(outside(tablet, key))
        }
        guard !isBeingSplit(id) else { throw beingSplit(id) }
        guard tablet.isSettled, !tablet.voters.isEmpty else {
            throw Refusal(
                .unavailable, "the members of tablet \(id) are changing: try again later",
                retryAfterMilliseconds: 500)
        }
        guard key.count <= Limits.borderBytesMax || isPlanted(.directoryUnpaged) else {
            throw invalid(
                "the key has \(key.count) bytes, and a tablet begins at a key of at most "
                    + "\(Limits.borderBytesMax): give the beginning of the key")
        }
        guard hasRoom(forTablets: 1) else {
            throw invalid("the cluster has as many tablets as it may have")
        }
        planSplit(of: tablet, at: key, newTablet: numbers.tablet, &change)
        var next = numbers
        next.tablet = numbers.tablet.next
        change.put(next)
    }

    func beingSplit(_ id: TabletID) -> Refusal {
        Refusal(
            .unavailable, "tablet \(id) is being split or merged: try again later",
            retryAfterMilliseconds: 500)
    }

    /// Returns the reason to refuse `key`. The text does not contain keys, because keys are data.
    private func outside(_ tablet: TabletDescriptor, _ key: Bytes) -> String {
        let isBorder = key == tablet.lower || key == tablet.upper
        return isBorder
            ? "tablet \(tablet.id) begins or ends at this key already: give one inside"
            : "the key is not one of tablet \(tablet.id): see `tenon tablet list`"
    }

    /// Adds the record of a split. The new tablet gets replicas on the nodes of the old tablet's
    /// voters.
    func planSplit(
        of tablet: TabletDescriptor, at key: Bytes, newTablet: TabletID,
        _ change: inout DirectoryChange
    ) {
        let places = tablet.voters.indices.sorted {
            tablet.voters[$0].node < tablet.voters[$1].node
        }
        let members = places.enumerated().map { number, place in
            Member(
                replica: ReplicaID(UInt64(number) + 1), node: tablet.voters[place].node,
                isWitness: tablet.voters[place].isWitness)
        }
        let known = isPlanted(.splitDropsRule) ? .majority : tablet.acknowledgement
        let acknowledgement =
            known.rule == .majority
            ? known : Acknowledgement(known.rule, sites: places.map { known.sites[$0] })
        change.put(
            TabletSplit(
                tablet: tablet.id, generation: tablet.generation,
                configuration: tablet.configuration, at: key, newTablet: newTablet,
                members: members,
                acknowledgement: acknowledgement))
    }
}
