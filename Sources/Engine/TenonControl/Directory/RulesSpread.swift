package import TenonCore
import TenonDataDirectory
import TenonDirectory
import TenonLog
package import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
package import TenonWire

/// The way of a revocation through the cluster (Rule P1):
///
///     1. tablet 1 commits rules with the floor V
///     2. each node adopts the rules, and saves them
///     3. when most voters of a tablet have saved V, its leader proposes raiseRulesFloor(V)
///     4. the leader reports the applied floor to the directory's leader, which tells the operator
///
/// After step 3, every later leader applies the floor before it serves. If its rules are older, it
/// refuses requests until it has fetched newer rules. One of the voters that elected it has them.
package final class RulesSpread {
    private let loop: NodeLoop
    private let peers: Peers
    private let access: AccessCheck
    private let tablets: TabletTable
    private let floors: RulesFloors
    private let replica: DirectoryReplica

    /// Works while this node leads the directory.
    private var records = AccessController()

    init(
        _ loop: NodeLoop, _ peers: Peers, _ access: AccessCheck, _ tablets: TabletTable,
        _ floors: RulesFloors, _ replica: DirectoryReplica
    ) {
        self.loop = loop
        self.peers = peers
        self.access = access
        self.tablets = tablets
        self.floors = floors
        self.replica = replica
    }

    /// Handles the message of another node.
    package func handle(_ message: AccessMessage, from node: NodeID, now: Instant) {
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
        // The release of a hold, and a promotion, must wake the search for due values.
        for tablet in tablets.all where tablet.status.keepsDueValues {
            tablets.touch(tablet)
            loop.wantTurn()
        }
        if rules.floor > floor { floors.checkAll() }
    }

    /// Saves new rules, and tells the other nodes. Asks them for rules if this node has none.
    package func spread(now: Instant) {
        if !access.copy.isKnown, let tablet = replica.led, replica.isRead(tablet),
            replica.controller.state.numbers != nil
        {
            adopt(replica.controller.state.rules)
        }
        if access.scans.isNoteDue(now: now) {
            let note = access.scans.takeNote(at: loop.clock.eventTime, now: now)
            loop.log.append([.metadata(key: ScanBudgets.key, value: note)])
        }
        let isAsking = !access.copy.isKnown && access.copy.beginRequest(now: now)
        if let message = isAsking ? .wantRules : access.copy.takeAnnouncement(now: now) {
            peers.sendToAll(.cluster(.access(message)))
        }
        guard let rules = access.copy.beginSaving(now: now) else { return }
        let folder = loop.dataDirectory
        let fileSystem = loop.fileSystem
        let keyring = loop.folderKeys?.logKeyring
        loop.start(
            .saveRules, lane: .urgent,
            perform: BackgroundJob.changingFiles { () throws(FileError) in
                try CheckedFile.rules.write(rules, in: folder, fileSystem, keyring: keyring)
            })
    }

    /// Notes the end of a write of the rules.
    package func saved(_ outcome: JobOutcome, now: Instant) {
        guard case .fileFailure(let error) = outcome else {
            return access.copy.endSaving(hasFailed: false, now: now)
        }
        access.copy.endSaving(hasFailed: true, now: now)
        loop.notice(
            .warning, .fileFailed, "the copy of the access rules cannot be written: \(error)")
    }

    // MARK: The directory's leader

    /// Returns a change of tablet 1 that must precede all orders; nil if there is none.
    func urgentChange() -> DirectoryChange? {
        guard let time = loop.clock.time else { return nil }
        let state = replica.controller.state
        return records.restoredRules(of: state, newestCopy: access.rules, at: time)
            ?? state.rulesForOldKeyspaces(at: time)
            ?? loop.configuration.auditSecret.flatMap {
                state.newAuditLog(secret: $0, at: time, isAlive: peers.isAnswering)
            }
    }

    /// Queues the events of tablet 1 for the audit log. Returns the next change of the records
    /// about access; nil if there is none.
    func nextChange() -> DirectoryChange? {
        let state = replica.controller.state
        records.queueEvents(of: state) {
            access.audit.hasSpace(for: $0) ? access.audit.append($0) : nil
        }
        return urgentChange() ?? loop.clock.time.flatMap(state.endedInvitations)
            ?? records.clearedEvents(of: state, recordedThrough: access.audit.recordedPosition)
    }

    /// Returns the rules in tablet 1, with the nodes and tablets that may still use older rules.
    package func report() -> AccessReport {
        let state = replica.controller.state
        var rules = state.rules
        rules.auditSecret = .empty
        rules.safeguards = Safeguards()
        rules.pairing = nil
        let behind = peers.identity.withoutLost(state.directory.nodes).filter {
            $0.id != loop.id && access.copy.version(of: $0.id) < rules.version
        }
        var report = AccessReport(
            rules: rules, directoryVersion: state.directory.version, time: loop.clock.eventTime,
            keyspaces: state.directory.keyspaces.map { .init(id: $0.id, name: $0.name) },
            nodesBehind: behind.filter { peers.isAnswering($0.id) }.map(\.name),
            nodesSilent: behind.filter { !peers.isAnswering($0.id) }.map(\.name),
            tabletsBehind: records.tabletsBehind(in: state))
        report.areEventsRecorded = state.events.isEmpty
        return report
    }
}
