package import TenonCore
import TenonPlacement
package import TenonWire

/// The rules floor that a tablet has applied, as its leader reports it (Rule P1).
package struct FloorReport: Hashable, Sendable, WireValue {
    package var tablet: TabletID
    /// The generation of the tablet's key range at the time of the report.
    package var generation: Generation
    package var floor: Timestamp

    package init(tablet: TabletID, generation: Generation, floor: Timestamp) {
        self.tablet = tablet
        self.generation = generation
        self.floor = floor
    }

    /// Layout: tablet 8 · generation 8 · floor 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        writer.identifier(generation)
        writer.identifier(floor)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            tablet: try reader.identifier(TabletID.self),
            generation: try reader.identifier(Generation.self),
            floor: try reader.identifier(Timestamp.self))
        guard floor.rawValue < Limits.numberBound else { throw .malformed("rules floor \(floor)") }
    }
}

/// The work of the directory's leader on access rules and audit events.
///
/// The controller follows the floors of all tablets, and keeps the records of tablet 1 in order.
/// All its knowledge stays true under another leader, so it never has to forget.
package struct AccessController {
    /// The first report of each tablet's highest floor.
    private var reports: [TabletID: FloorReport] = [:]
    private var highestFloor = Timestamp.zero
    /// The events of tablet 1 that this node has queued for the audit log, each with its position
    /// in the node's queue.
    private var queuedEvents: [UInt64: UInt64] = [:]

    package init() {}

    // MARK: Floors

    package mutating func take(_ report: FloorReport) {
        guard report.floor > reports[report.tablet]?.floor ?? .zero else { return }
        reports[report.tablet] = report
        highestFloor = max(highestFloor, report.floor)
    }

    /// Returns the tablets that may still serve by rules below the floor.
    ///
    /// A report of a newer generation than the record does not count. The tablet may have been
    /// split before it got the floor, and the directory does not list the new tablet yet.
    package func tabletsBehind(in state: DirectoryState) -> [TabletID] {
        guard state.rules.floor > .zero else { return [] }
        let dropped = Set(state.directory.keyspaces.filter(\.isDropped).map(\.id))
        let behind = state.directory.tablets.filter { tablet in
            guard tablet.id != .directory, !dropped.contains(tablet.keyspace) else { return false }
            guard let report = reports[tablet.id] else { return true }
            return report.floor < state.rules.floor || report.generation > tablet.generation
        }
        return behind.map(\.id)
    }

    // MARK: Events

    /// Passes each new event of tablet 1 to `enqueue`, which returns its position in the queue.
    package mutating func queueEvents(of state: DirectoryState, _ enqueue: (AuditEvent) -> UInt64?)
    {
        let before = queuedEvents
        queuedEvents = [:]
        for (key, event) in state.events { queuedEvents[key] = before[key] ?? enqueue(event) }
    }

    /// Returns a change that deletes the events that the audit log has.
    ///
    /// - Parameter position: the position in the node's queue through which all events are
    ///   recorded.
    package func clearedEvents(of state: DirectoryState, recordedThrough position: UInt64)
        -> DirectoryChange?
    {
        var change = DirectoryChange(state)
        for (key, _) in state.events where !change.isFull && queuedEvents[key] ?? .max <= position {
            change.delete(.event(key))
        }
        return change.isEmpty ? nil : change
    }

    // MARK: Records

    /// Returns a change that brings back rules that tablet 1 has lost in a recovery (Rule C10); nil
    /// if no node and no tablet knows newer rules.
    ///
    /// Copies and floors come only from committed rules. If `state` is merely out of date, the
    /// condition of the change fails.
    package func restoredRules(of state: DirectoryState, newestCopy: AccessRules, at time: WallTime)
        -> DirectoryChange?
    {
        guard var numbers = state.numbers,
            max(newestCopy.version, highestFloor) > state.rules.version
        else { return nil }
        var rules = newestCopy.version > state.rules.version ? newestCopy : state.rules
        rules.version = max(rules.version, highestFloor)
        // No new node may get a number for which a certificate exists.
        for node in rules.invitations.map(\.node) {
            numbers.node = max(numbers.node, node.next)
        }

        rules.invitations = []
        // The rules may name keyspaces that tablet 1 has lost. No new keyspace may inherit them.
        numbers.keyspace = max(numbers.keyspace, rules.lastKeyspace.next)
        var change = DirectoryChange(state)
        change.put(rules, at: time)
        change.put(numbers)
        // The lost changes may have ended the cluster's time as the standby.
        let role = rules.pairing?.role
        if state.directory.standby != nil, role != .standby, role != .promoting {
            change.delete(.standby)
        }
        return change
    }
}

extension DirectoryState {
    /// Returns a change that makes all keyspaces known to the access rules; nil if they are known.
    /// Release 0.1 had no rules, and nodes serve no keyspace that their rules lack (Rule U2).
    package func rulesForOldKeyspaces(at time: WallTime) -> DirectoryChange? {
        guard numbers != nil, let last = directory.keyspaces.last(where: { !$0.id.isSystem })?.id,
            last > rules.lastKeyspace
        else { return nil }
        var next = rules
        next.lastKeyspace = last
        var change = DirectoryChange(self)
        change.put(next, at: time)
        return change
    }

    /// Returns a change that creates the keyspace `audit`; nil if the keyspace exists, or cannot be
    /// placed now.
    package func newAuditLog(secret: Secret, at time: WallTime, isAlive: (NodeID) -> Bool)
        -> DirectoryChange?
    {
        guard let numbers, directory.keyspaces.last?.id != .audit else { return nil }
        // An append checks its predecessor in the same transaction, so the log has a single tablet.
        let keyspace = Directory.Keyspace(
            id: .audit, name: AuditKeys.keyspace, replicas: VoterLayout.systemReplicas,
            splitAboveBytes: 0)
        var change = DirectoryChange(self)
        do throws(Refusal) {
            try add(
                keyspace, numbers,
                FirstMembers(directory, PlacementFacts(), isAlive: isAlive), &change)
        } catch {
            return nil  // Too few nodes answer. The node asks again in its next round.
        }
        var next = rules
        if next.auditSecret == .empty { next.auditSecret = secret }
        change.put(next, at: time)
        return change
    }

    /// Returns a change that deletes expired invitations and those of leaving nodes; nil if there
    /// are none.
    ///
    /// The invitation of a member stays at first, because other nodes may not list the member yet.
    package func endedInvitations(at time: WallTime) -> DirectoryChange? {
        var next = rules
        endInvitations(in: &next) { $0.until <= time || directory.node($0.node)?.state == .leaving }
        guard next.invitations.count < rules.invitations.count else { return nil }
        var change = DirectoryChange(self)
        change.put(next, at: time)
        return change
    }
}
