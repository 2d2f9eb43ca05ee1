package import TenonCore
package import TenonWire

/// The record of a merge, under the number of its source:
///
///     planned ──the receiver reports both ranges──▶ retired ──▶ confirmed ──▶ replicas removed
///        └──the source reports its thaw──▶ deleted
package struct MergeRecord: Hashable, Sendable, WireValue {
    package var plan: TabletMerge
    /// The last record of the source, once the receiver has its keys.
    package var retired: TabletDescriptor?
    /// Whether all replicas of the receiver have the merge, so that the source may go (Rule M6).
    package var isConfirmed = false

    init(_ plan: TabletMerge, retired: TabletDescriptor? = nil) {
        self.plan = plan
        self.retired = retired
    }

    func concerns(_ id: TabletID) -> Bool { plan.receiver.tablet == id || plan.source.tablet == id }

    /// Layout: plan · (flag 1, tablet) · confirmed 1.
    package func encode(to writer: inout ByteWriter) {
        plan.encode(to: &writer)
        writer.flag(retired != nil)
        retired?.encode(to: &writer)
        writer.flag(isConfirmed)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        plan = try TabletMerge(from: &reader)
        retired = try reader.flag("retired") ? TabletDescriptor(from: &reader) : nil
        isConfirmed = try reader.flag("confirmed")
    }
}

/// Merges of tablets, as records of the directory (Docs/Design/Merges.md).
extension DirectoryState {
    /// Adds the plan of a merge that an operator has ordered. A repeated order changes nothing.
    func merge(_ id: TabletID, _ review: OrderReview, _ change: inout DirectoryChange)
        throws(Refusal)
    {
        guard version(of: .merge(id)) == nil, !isDeleted(id) else { return }
        guard let source = tablet(id) else { throw noTablet(id) }
        let plan = try planMerge(of: source)
        try require(plan, review)
        change.put(MergeRecord(plan))
        change.dependOnNodes()
    }

    /// Checks that the keys of the source are as safe on the nodes of the receiver (Rule R6).
    func require(_ plan: TabletMerge, _ review: OrderReview) throws(Refusal) {
        guard let source = tablet(plan.source.tablet), let receiver = tablet(plan.receiver.tablet)
        else { return }
        try review.requireMerge(of: source, into: receiver)
    }

    /// Returns the plan to merge `source` into the tablet before it.
    func planMerge(of source: TabletDescriptor) throws(Refusal) -> TabletMerge {
        guard let receiver = tablet(before: source) else {
            throw invalid(
                "tablet \(source.id) is the first of its keyspace: name the second of two tablets")
        }
        guard let keyspace = directory.keyspace(source.keyspace), !keyspace.isDropped else {
            throw invalid("the keyspace of tablet \(source.id) is dropped")
        }
        guard !keyspace.policy.borders.contains(source.lower) else {
            throw invalid(
                "tablet \(source.id) begins at the border of a home: change --home with "
                    + "`tenon keyspace alter` first")
        }
        for tablet in [receiver, source] {
            guard !isBeingSplit(tablet.id) else { throw beingSplit(tablet.id) }
            guard tablet.isSettled, !tablet.voters.isEmpty,
                !merges.contains(where: { !$0.isConfirmed && $0.concerns(tablet.id) })
            else {
                throw Refusal(
                    .unavailable,
                    "a replica of tablet \(tablet.id) is moving, or lacks its last merge: try "
                        + "again later", retryAfterMilliseconds: 100)
            }
        }
        return plan(merging: source, into: receiver)
    }

    private func plan(merging source: TabletDescriptor, into receiver: TabletDescriptor)
        -> TabletMerge
    {
        TabletMerge(
            number: directory.version,
            receiver: Participant(tablet: receiver.id, generation: receiver.generation),
            source: Participant(tablet: source.id, generation: source.generation), keys: source.keys
        )
    }

    /// Deletes the tablets whose keys `report` has gained over its `record`. This needs no plan,
    /// because a recovery of the directory can lose the plan.
    func retireSources(
        of report: TabletDescriptor, _ record: TabletDescriptor, _ change: inout DirectoryChange
    ) {
        var border = record.upper
        while let key = border, report.keys.contains(key),
            let source = directory.tablet(of: record.keyspace, holding: key),
            source.generation < report.generation
        {
            change.delete(.tablet(source.id))
            change.put(MergeRecord(plan(merging: source, into: record), retired: source))
            border = source.upper
        }
    }

    /// Returns the refusal of an order that names a tablet without a record.
    func noTablet(_ id: TabletID) -> Refusal {
        let cause = id > .directory && isDeleted(id) ? ", because it was merged or dropped" : ""
        return invalid("there is no tablet \(id)\(cause): see `tenon tablet list`")
    }

    /// Whether a tablet has had its number, and no longer has any keys.
    package func isDeleted(_ id: TabletID) -> Bool {
        guard let numbers, id < numbers.tablet, tablet(id) == nil else { return false }
        return !splits.contains { $0.newTablet == id }
    }

    /// Whether the receiver has gone on without the source, and so cannot state a cancellation any
    /// more. Only a recovery leaves a source frozen in this state.
    package func isVoid(_ plan: TabletMerge) -> Bool {
        guard tablet(plan.source.tablet) != nil else { return false }
        return tablet(plan.receiver.tablet).map { $0.generation >= plan.newGeneration }
            ?? isDeleted(plan.receiver.tablet)
    }
}
