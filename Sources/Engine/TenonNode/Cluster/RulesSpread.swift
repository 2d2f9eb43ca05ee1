import TenonCore
import TenonDirectory
import TenonLog
import TenonRaft
import TenonWire

/// The way of a revocation through the cluster (Rule P1):
///
///     1. tablet 1 commits rules with the floor V
///     2. each node adopts the rules, and saves them
///     3. when most voters of a tablet have saved V, its leader proposes raiseRulesFloor(V)
///     4. the leader reports the applied floor to the directory's leader, which tells the operator
///
/// After step 3, every later leader applies the floor before it serves. If its rules are older, it
/// refuses requests until it has fetched newer rules. One of the voters that elected it has them.
final class RulesSpread: NodeComponent {
    /// Works while this node leads the directory.
    private var records = AccessController()
    /// Tablets led here whose rules floor may be too low.
    private var floorsDue: Set<TabletID> = []

    /// The number of tablets that a round wakes for a new floor (Rule C9).
    private static let floorsPerRound = 128

    /// Handles the message of another node.
    func handle(_ message: AccessMessage, from node: NodeID, now: Instant) {
        switch message {
        case .haveRules(let version, let saved):
            access.copy.note(version: version, saved: saved, of: node)
            if version > access.rules.version, access.copy.beginRequest(now: now) {
                peers.tell(.access(.wantRules), to: node)
            }
        case .wantRules:
            if access.copy.isKnown { peers.tell(.access(.rules(access.rules)), to: node) }
        case .rules(let rules): adopt(rules)
        case .floors(let reports): for report in reports { records.take(report) }
        }
    }

    /// Replaces this node's copy of the rules if `rules` are newer.
    func adopt(_ rules: AccessRules) {
        let floor = access.rules.floor
        guard access.copy.adopt(rules) else { return }
        loop.effects.hasNewRules = true
        // The release of a hold must wake the search for due values.
        for tablet in tablets.all where tablet.isUnderHold {
            tablets.touch(tablet)
            wantTurn()
        }
        if rules.floor > floor {
            floorsDue.formUnion(tablets.all.filter { $0.isLeader }.map(\.id))
        }
    }

    /// Saves new rules, and tells the other nodes. Asks them for rules if this node has none.
    func spread(now: Instant) {
        if !access.copy.isKnown, let tablet = owner.directory.led, owner.directory.isRead(tablet),
            owner.control.controller.state.numbers != nil
        {
            adopt(owner.control.controller.state.rules)
        }
        if access.scans.isNoteDue(now: now) {
            let note = access.scans.takeNote(at: clock.eventTime, now: now)
            if logicInForce >= .combining {
                loop.log.append([.metadata(key: ScanBudgets.key, value: note)])
            }
        }
        let isAsking = !access.copy.isKnown && access.copy.beginRequest(now: now)
        if let message = isAsking ? .wantRules : access.copy.takeAnnouncement(now: now) {
            peers.sendToAll(.cluster(.access(message)))
        }
        guard let rules = access.copy.beginSaving(now: now) else { return }
        let (folder, fileSystem) = (loop.dataFolder, loop.fileSystem)
        let keyring = loop.folderKeys?.logKeyring
        loop.start(
            .saveRules, lane: .urgent,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try CheckedFile.rules.write(rules, in: folder, fileSystem, keyring: keyring)
            })
    }

    /// Notes the end of a write of the rules.
    func saved(_ outcome: JobOutcome, now: Instant) {
        guard case .fileFailure(let error) = outcome else {
            return access.copy.endSaving(hasFailed: false, now: now)
        }
        access.copy.endSaving(hasFailed: true, now: now)
        notice(.warning, .fileFailed, "the copy of the access rules cannot be written: \(error)")
    }

    // MARK: Floors

    /// Lets the next round check the floor of a tablet that is led here.
    func checkFloor(of tablet: TabletID) { floorsDue.insert(tablet) }

    /// Proposes the floor of the rules in the tablets that are led here.
    func raiseFloors() {
        let floor = access.copy.rules.floor
        var proposals = 0
        for id in floorsDue.sorted() where proposals < Self.floorsPerRound {
            guard let tablet = tablets.peek(id), id != .directory, tablet.isLeader,
                tablet.rulesFloor < floor
            else {
                floorsDue.remove(id)
                continue
            }
            guard tablet.servesAsLeader, isSaved(floor, byVotersOf: tablet) else { continue }
            if tablets.prepare(id)?.proposeRulesFloor(floor) == true { proposals += 1 }
        }
    }

    /// Whether a majority of a tablet's voters has rules of `version` on disk.
    private func isSaved(_ version: Timestamp, byVotersOf tablet: Tablet) -> Bool {
        isPlanted(.floorBeforeRules)
            || tablet.membership.hasQuorum { voter in
                guard let node = tablet.node(of: voter) else { return false }
                return version
                    <= (node == id ? access.copy.savedVersion : access.copy.savedVersion(of: node))
            }
    }

    /// Tells the directory's leader the floors of the tablets in `reports`.
    func reportFloors(beside reports: [TabletDescriptor]) {
        let floors = reports.compactMap { tablets.peek($0.id) }.filter {
            $0.appliedRulesFloor > .zero
        }
        .map { FloorReport(tablet: $0.id, generation: $0.generation, floor: $0.appliedRulesFloor) }
        if !floors.isEmpty { peers.tell(.access(.floors(floors)), to: cluster.leader) }
    }

    // MARK: The directory's leader

    /// Returns a change of tablet 1 that must precede all orders; nil if there is none.
    func urgentChange() -> DirectoryChange? {
        guard let time = clock.time else { return nil }
        let state = owner.control.controller.state
        return records.restoredRules(of: state, newestCopy: access.rules, at: time)
            ?? state.rulesForOldKeyspaces(at: time)
            ?? configuration.auditSecret.flatMap {
                state.newAuditLog(secret: $0, at: time, isAlive: peers.isAnswering)
            }
    }

    /// Queues the events of tablet 1 for the audit log. Returns the next change of the records
    /// about access; nil if there is none.
    func nextChange() -> DirectoryChange? {
        let state = owner.control.controller.state
        records.queueEvents(of: state) {
            access.audit.hasSpace(for: $0) ? access.audit.append($0) : nil
        }
        return urgentChange() ?? clock.time.flatMap(state.endedInvitations)
            ?? records.clearedEvents(of: state, recordedThrough: access.audit.recordedPosition)
    }

    /// Returns the rules in tablet 1, with the nodes and tablets that may still use older rules.
    func report() -> AccessReport {
        let state = owner.control.controller.state
        var rules = state.rules
        rules.auditSecret = .empty
        rules.safeguards = Safeguards()
        let behind = peers.identity.withoutLost(state.directory.nodes).filter {
            $0.id != id && access.copy.version(of: $0.id) < rules.version
        }
        var report = AccessReport(
            rules: rules, directoryVersion: state.directory.version, time: clock.eventTime,
            keyspaces: state.directory.keyspaces.map { .init(id: $0.id, name: $0.name) },
            nodesBehind: behind.filter { peers.isAnswering($0.id) }.map(\.name),
            nodesSilent: behind.filter { !peers.isAnswering($0.id) }.map(\.name),
            tabletsBehind: records.tabletsBehind(in: state))
        report.areEventsRecorded = state.events.isEmpty
        return report
    }
}
