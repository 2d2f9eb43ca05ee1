import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonRaft
package import TenonWire

/// The state of a node that concerns access.
struct NodeAccess {
    var copy: RulesCopy
    /// Works while this node leads the directory.
    var controller = AccessController()
    /// Tablets led here whose rules floor may be too low.
    var floorsDue: Set<TabletID> = []
    let scans: ScanBudgets
    /// The warnings of the server for the status.
    var serverWarnings: [NodeWarning] = []

    init(_ start: NodeStart) {
        copy = RulesCopy(start.rules, assumedHolds: start.assumedHolds)
        scans = ScanBudgets(note: start.scanNote)
    }
}

/// The way of a revocation through the cluster (Rule P1):
///
///     1. tablet 1 commits rules with the floor V
///     2. each node adopts the rules, and saves them
///     3. when most voters of a tablet have saved V, its leader proposes raiseRulesFloor(V)
///     4. the leader reports the applied floor to the directory's leader, which tells the operator
///
/// After step 3, every later leader applies the floor before it serves. If its rules are older, it
/// refuses requests until it has fetched newer rules. One of the voters that elected it has them.
extension Node {
    /// The number of tablets that a round wakes for a new floor (Rule C9).
    private static let floorsPerRound = 128

    /// The rules by which this node checks requests.
    package var accessRules: AccessRules { access.copy.rules }

    /// Whether ``accessRules`` are those of the cluster. A new node has to fetch them first.
    package var knowsAccessRules: Bool { access.copy.isKnown }

    func handle(_ message: AccessMessage, from node: NodeID, now: Instant) {
        switch message {
        case .haveRules(let version, let saved):
            access.copy.note(version: version, saved: saved, of: node)
            if version > accessRules.version, access.copy.beginRequest(now: now) {
                tell(.access(.wantRules), to: node)
            }
        case .wantRules: if access.copy.isKnown { tell(.access(.rules(accessRules)), to: node) }
        case .rules(let rules): adopt(rules)
        case .floors(let reports): for report in reports { access.controller.take(report) }
        }
    }

    /// Replaces this node's copy of the rules if `rules` are newer.
    func adopt(_ rules: AccessRules) {
        let floor = accessRules.floor
        guard access.copy.adopt(rules) else { return }
        effects.hasNewRules = true
        // The release of a hold must wake the search for due values.
        for tablet in tablets.all where tablet.expiry.isHeld {
            tablets.touch(tablet)
            wantTurn()
        }
        if rules.floor > floor {
            access.floorsDue.formUnion(tablets.all.filter { $0.raft.role == .leader }.map(\.id))
        }
    }

    /// Saves new rules, and tells the other nodes. Asks them for rules if this node has none.
    func spreadRules(now: Instant) {
        if !access.copy.isKnown, let tablet = ledDirectory, isDirectoryRead(tablet),
            controller.state.numbers != nil
        {
            adopt(controller.state.rules)
        }
        if access.scans.isNoteDue(now: now) {
            let note = access.scans.takeNote(at: clock.eventTime, now: now)
            if logicInForce >= .combining {
                log.append([.metadata(key: ScanBudgets.key, value: note)])
            }
        }
        let isAsking = !access.copy.isKnown && access.copy.beginRequest(now: now)
        if let message = isAsking ? .wantRules : access.copy.takeAnnouncement(now: now) {
            for link in peers.links { tell(.access(message), to: link.node) }
        }
        guard let rules = access.copy.beginSaving(now: now) else { return }
        let (folder, fileSystem) = (dataFolder, opening.fileSystem)
        let keyring = opening.folderKeys?.logKeyring
        start(
            .saveRules, lane: .urgent,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try RulesCopy.file.write(rules, in: folder, fileSystem, keyring: keyring)
            })
    }

    func rulesSaved(_ outcome: JobOutcome, now: Instant) {
        guard case .fileFailure(let error) = outcome else {
            return access.copy.endSaving(hasFailed: false, now: now)
        }
        access.copy.endSaving(hasFailed: true, now: now)
        notice(.warning, .fileFailed, "the copy of the access rules cannot be written: \(error)")
    }

    // MARK: Floors

    /// Proposes the floor of the rules in the tablets that are led here.
    func raiseFloors() {
        let floor = access.copy.rules.floor
        var proposals = 0
        for id in access.floorsDue.sorted() where proposals < Node.floorsPerRound {
            guard let tablet = tablets.peek(id), id != .directory, tablet.raft.role == .leader,
                tablet.rulesFloor < floor
            else {
                access.floorsDue.remove(id)
                continue
            }
            guard tablet.servesAsLeader, isSaved(floor, byVotersOf: tablet) else { continue }
            if scheduleTablet(id)?.proposeRulesFloor(floor) == true { proposals += 1 }
        }
    }

    /// Whether a majority of a tablet's voters has rules of `version` on disk.
    private func isSaved(_ version: Timestamp, byVotersOf tablet: Tablet) -> Bool {
        isPlanted(.floorBeforeRules)
            || tablet.raft.membership.hasQuorum { voter in
                guard let node = tablet.node(of: voter) else { return false }
                return version
                    <= (node == id ? access.copy.savedVersion : access.copy.savedVersion(of: node))
            }
    }

    /// Tells the directory's leader the floors of the tablets in `reports`.
    func reportFloors(beside reports: [TabletDescriptor]) {
        let floors = reports.compactMap { tablets.peek($0.id) }.filter {
            $0.machine.rulesFloor > .zero
        }
        .map { FloorReport(tablet: $0.id, generation: $0.generation, floor: $0.machine.rulesFloor) }
        if !floors.isEmpty { tell(.access(.floors(floors)), to: cluster.leader) }
    }

    // MARK: The directory's leader

    /// Returns a change of tablet 1 that must precede all orders; nil if there is none.
    func urgentAccessChange() -> DirectoryChange? {
        guard let time = clock.time else { return nil }
        let state = controller.state
        return access.controller.restoredRules(of: state, newestCopy: accessRules, at: time)
            ?? state.rulesForOldKeyspaces(at: time)
            ?? configuration.auditSecret.flatMap {
                state.newAuditLog(secret: $0, at: time, isAlive: isAnswering)
            }
    }

    /// Queues the events of tablet 1 for the audit log. Returns the next change of the records
    /// about access; nil if there is none.
    func nextAccessChange() -> DirectoryChange? {
        let state = controller.state
        access.controller.queueEvents(of: state) {
            audit.hasSpace(for: $0) ? audit.append($0) : nil
        }
        return urgentAccessChange() ?? clock.time.flatMap(state.endedInvitations)
            ?? access.controller.clearedEvents(of: state, recordedThrough: audit.recordedPosition)
    }

    /// Returns the rules in tablet 1, with the nodes and tablets that may still use older rules.
    func accessReport() -> AccessReport {
        let state = controller.state
        var rules = state.rules
        rules.auditSecret = .empty
        rules.safeguards = Safeguards()
        let behind = identity.withoutLost(state.directory.nodes).filter {
            $0.id != id && access.copy.version(of: $0.id) < rules.version
        }
        var report = AccessReport(
            rules: rules, directoryVersion: state.directory.version, time: clock.eventTime,
            keyspaces: state.directory.keyspaces.map { .init(id: $0.id, name: $0.name) },
            nodesBehind: behind.filter { isAnswering($0.id) }.map(\.name),
            nodesSilent: behind.filter { !isAnswering($0.id) }.map(\.name),
            tabletsBehind: access.controller.tabletsBehind(in: state))
        report.areEventsRecorded = state.events.isEmpty
        return report
    }
}
