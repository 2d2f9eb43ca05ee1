package import TenonCore
internal import TenonStore

/// Applies the steps of merges (Rules M1 to M5).
///
/// Whether a step takes effect depends only on the key range and on ``MergeState``. So a witness
/// decides like the replicas with data.
extension StateMachine {
    /// The keys that the store must keep: the tablet's own, and those that it is receiving.
    var keptKeys: KeyInterval {
        KeyInterval(lower: bounds.lower, upper: (merge.plan?.keys ?? bounds).upper)
    }

    /// Whether the tablet must refuse all reads and writes of clients (Rule M2).
    package var refusesClients: Bool { merge.isFrozen && !isPlanted(.frozenTabletServes) }

    /// Whether the tablet is the receiver or the source of `plan`, and may still begin its part.
    package func canBegin(_ plan: TabletMerge) -> Bool {
        guard merge.plan == nil, plan.number > merge.lastNumber else { return false }
        let own = Participant(tablet: tablet, generation: generation)
        return own == plan.receiver && bounds.upper == plan.keys.lower
            || own == plan.source && bounds == plan.keys
    }

    /// Whether the receiver has not finished `plan`, and never will (Rule M3).
    package func hasCancelled(_ plan: TabletMerge) -> Bool {
        merge.isPast(plan) && generation < plan.newGeneration
    }

    /// Returns the version below which reads of `keys` are refused (Rule M5).
    package func readFloor(in keys: KeyInterval) -> Timestamp {
        merge.seams.floor(in: keys, under: readFloor)
    }

    /// Runs a step. A witness has no `run`, and ignores the content of pages.
    func apply(_ step: MergeStep, at version: Timestamp, _ run: EntryRun?) {
        let plan = step.plan
        switch step.action {
        case .open, .freeze:
            guard canBegin(plan) else { return }
            (merge.plan, merge.lastNumber) = (plan, plan.number)
            merge.isFrozen = plan.source.tablet == tablet
            guard !merge.isFrozen else { return }
            // A flush that is under way must not narrow the range again when it ends.
            flushedBounds = keptKeys
            flushFinished()
        case .page(let page):
            guard merge.plan == plan, !merge.isFrozen else { return }
            precondition(page.version < version, "a page of \(page.version) at \(version)")
            if let run { take(page.content, at: version, run) }
            guard step.isLast else { return }
            (bounds, generation) = (keptKeys, plan.newGeneration)
            merge.seams.append(merge.incoming, at: version)
            (merge.lastIndex, merge.lastVersion) = (appliedIndex.next, version)
            end(plan)
        case .cancel(let obstacle):
            if !merge.isPast(plan) { merge.obstacle = obstacle }
            end(plan)
        case .thaw: end(plan)
        }
    }

    private func end(_ plan: TabletMerge) {
        merge.lastNumber = max(merge.lastNumber, plan.number)
        journal = MergeJournal()
        guard merge.plan == plan else { return }
        (merge.plan, merge.isFrozen, merge.incoming) = (nil, false, Seams())
        expiries.revisitSkipped()
        expiries.restartReview()
    }

    private func take(_ content: MergePage.Content, at version: Timestamp, _ run: EntryRun) {
        switch content {
        case .seams(let seams): merge.incoming = seams
        case .items(let items): copy(items, at: version, run)
        case .lifetimes(let lifetimes): copy(lifetimes, at: version, run)
        case .end(let copy, let floor):
            rulesFloor = max(rulesFloor, floor)
            if !isPlanted(.mergeForgetsSessions) { sessions.join(copy) }
        }
    }

    /// Writes items with their old versions. The versions of a key arrive in rising order.
    private func copy(_ items: [BackupItem], at version: Timestamp, _ run: EntryRun) {
        var ranges: [(from: Bytes, to: Bytes, version: Timestamp)] = []
        for (place, item) in items.enumerated() {
            switch item.content {
            case .put(let value): store.writeLate(.user(item.key), value, at: item.version)
            case .delete:
                store.writeLate(.user(item.key), nil, at: item.version)
                if rules.endsTTLsOfMergedDeletions {
                    replaceExpiry(of: item.key, by: nil, at: version, run)
                }
            case .deleteRange(let end):
                ranges.append((item.key, end ?? KeyInterval.aboveAllKeys, item.version))
            case .expiry(let due):
                let expiry = Expiry(
                    due: due, recordedAt: version, place: UInt16(clamping: place), key: item.key,
                    version: item.version)
                adopt(expiry, at: version, run)
                continue
            }
            merge.incoming.note(item, under: historyFloor)
        }
        store.deleteLate(ranges)
    }

    /// Records the lifetimes of values that earlier pages have brought (Rule M8).
    ///
    /// If the value is gone, only the history gets a row: a backup may still lack the value.
    private func copy(_ lifetimes: [CopiedLifetime], at version: Timestamp, _ run: EntryRun) {
        for (place, lifetime) in lifetimes.enumerated() {
            let key = lifetime.key
            let expiry = Expiry(
                due: lifetime.due, recordedAt: version, place: UInt16(place), key: key,
                version: lifetime.version)
            if run.reads.value(of: key, in: store)?.version != expiry.version {
                let end =
                    isPlanted(.mergeRenewsPastLifetimes) ? version : min(lifetime.endedAt, version)
                writePast(expiry, in: lifetime.pastRow(endingAt: end), endingAt: end)
            } else if run.reads.lifetimeRow(of: key, in: store).due(of: expiry.version)
                != expiry.due
            {
                replaceExpiry(of: key, by: expiry, at: version, run)
            }
        }
    }
}
