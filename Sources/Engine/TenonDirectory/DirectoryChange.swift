package import TenonCore
package import TenonWire

/// Records of tablet 1 that change together. The transaction applies only if none of these records
/// has changed since the state was read.
package struct DirectoryChange {
    private let state: DirectoryState
    package private(set) var conditions: [KeyCondition] = []
    package private(set) var operations: [Operation] = []
    /// The total size of the new records, in bytes.
    private var recordBytes = 0
    /// The access rules that the change writes; nil if it writes none.
    private(set) var rules: AccessRules?

    /// The number of operations at which a change counts as full: a quarter of the limit.
    ///
    /// Each record needs a condition and an operation, and both count towards the limit. The rest
    /// is a reserve, because callers may add a few records after they have checked ``isFull``.
    private static let recordsMax = Limits.transactionOperationsMax / 4
    /// The total size of new records at which a change counts as full, in bytes.
    private static let recordBytesMax = 1 << 20
    /// The largest transaction of an operator's order, in bytes.
    package static let orderBytesMax = 2 << 20

    /// Creates an empty change of `state`.
    package init(_ state: DirectoryState) { self.state = state }

    package var isEmpty: Bool { operations.isEmpty }

    /// Whether the change is full, so that further records need another transaction.
    package var isFull: Bool {
        operations.count >= DirectoryChange.recordsMax
            || recordBytes >= DirectoryChange.recordBytesMax
    }

    /// The transaction that writes all records of this change.
    package var transaction: Transaction { Transaction(conditions: conditions, then: operations) }

    private mutating func put(_ key: DirectoryKey, _ writer: consuming ByteWriter) {
        conditions.append(KeyCondition(key: key.bytes, condition: state.condition(on: key)))
        let value = Bytes(writer.take())
        recordBytes += value.count
        operations.append(.put(key: key.bytes, value: value, condition: .none))
    }

    /// Traps before a list is written that no node could decode, so that the directory stays whole.
    private static func requireReadable(_ count: Int, _ items: String, atMost bound: Int) {
        precondition(count <= bound, "a record of \(count) \(items), and nodes read only \(bound)")
    }

    package mutating func put(_ numbers: DirectoryNumbers) {
        if let before = state.numbers {
            precondition(
                numbers.node >= before.node && numbers.keyspace >= before.keyspace
                    && numbers.tablet >= before.tablet,
                "the unused numbers would fall from \(before) to \(numbers)")
        }
        var writer = ByteWriter()
        numbers.encode(to: &writer)
        put(.numbers, writer)
    }

    /// Makes this change conflict with every other order that depends on the cluster's nodes.
    ///
    /// Each of these orders writes the unused numbers, even if the numbers stay the same. So of two
    /// orders that were checked against the same nodes, only the first one commits.
    mutating func dependOnNodes() {
        if let numbers = state.numbers { put(numbers) }
    }

    package mutating func put(_ node: Directory.Node) {
        var writer = ByteWriter()
        node.encode(to: &writer)
        put(.node(node.id), writer)
    }

    package mutating func put(_ keyspace: Directory.Keyspace) {
        var writer = ByteWriter()
        keyspace.encode(to: &writer)
        put(.keyspace(keyspace.id), writer)
    }

    /// Writes a tablet without its leader, because leaders change too often to be recorded.
    package mutating func put(_ tablet: TabletDescriptor) {
        var tablet = tablet
        tablet.leader = NodeID(0)
        var writer = ByteWriter()
        tablet.encode(to: &writer)
        put(.tablet(tablet.id), writer)
    }

    package mutating func put(_ split: TabletSplit) {
        var writer = ByteWriter()
        split.encode(to: &writer)
        put(.split(split.tablet), writer)
    }

    mutating func put(_ merge: MergeRecord) {
        var writer = ByteWriter()
        merge.encode(to: &writer)
        put(.merge(merge.plan.source.tablet), writer)
    }

    /// Lets the new tablet of a split merge again by itself.
    mutating func loosenBorder(of id: TabletID, cause: BorderCause) {
        var writer = ByteWriter()
        cause.encode(to: &writer)
        put(.looseBorder(id), writer)
    }

    /// Keeps the members of a deleted tablet. Its borders are data, and must not outlast the drop.
    mutating func put(leftover tablet: TabletDescriptor) {
        var tablet = tablet
        (tablet.lower, tablet.upper) = (Bytes(), nil)
        var writer = ByteWriter()
        tablet.encode(to: &writer)
        put(.leftover(tablet.id), writer)
    }

    /// Keeps the balance from moving the replicas of a tablet.
    mutating func noteManualMove(of id: TabletID) {
        put(.manualMove(id), ByteWriter())
    }

    mutating func put(_ obstacles: [MoveObstacle]) {
        Self.requireReadable(obstacles.count, "obstacles", atMost: MoveObstacle.keptMax)
        var writer = ByteWriter()
        writer.list(obstacles)
        put(.obstacles, writer)
    }

    mutating func put(_ repair: RepairRecord) {
        var writer = ByteWriter()
        repair.encode(to: &writer)
        put(.repair, writer)
    }

    mutating func put(_ drills: [DrillRecord]) {
        Self.requireReadable(drills.count, "drills", atMost: DrillRecord.keptMax)
        var writer = ByteWriter()
        writer.list(drills)
        put(.drills, writer)
    }

    mutating func put(_ comparison: ComparisonRecord) {
        var writer = ByteWriter()
        comparison.encode(to: &writer)
        put(.comparison, writer)
    }

    mutating func put(_ verification: VerificationRecord) {
        var writer = ByteWriter()
        verification.encode(to: &writer)
        put(.verification, writer)
    }

    mutating func put(_ backups: [BackupRecord]) {
        Self.requireReadable(backups.count, "backups", atMost: BackupRecord.keptMax)
        var writer = ByteWriter()
        writer.list(backups)
        if backups.hasChecks { backups.encodeChecks(to: &writer) }
        put(.backups, writer)
    }

    mutating func put(_ progress: StandbyProgress) {
        var writer = ByteWriter()
        progress.encode(to: &writer)
        put(.standby, writer)
    }

    mutating func put(_ plan: EncryptionPlan) {
        var writer = ByteWriter()
        plan.encode(to: &writer)
        put(.encryption, writer)
    }

    mutating func put(_ custody: KeyCustody) {
        var writer = ByteWriter()
        custody.encode(to: &writer)
        put(.custody, writer)
    }

    mutating func put(_ logic: ClusterLogic) {
        let before = state.directory.logic
        precondition(
            logic.inForce >= before.inForce && logic.required >= before.required,
            "the logic versions would fall from \(before) to \(logic)")
        var writer = ByteWriter()
        logic.encode(to: &writer)
        put(.logic, writer)
    }

    /// Writes the access rules with a new version.
    ///
    /// - Parameter isRestricting: whether the change takes a right away (Rule P1).
    mutating func put(_ rules: AccessRules, at time: WallTime, isRestricting: Bool = false) {
        var rules = rules
        rules.version = rules.nextVersion(at: time)
        if isRestricting { rules.floor = rules.version }
        self.rules = rules
        var writer = ByteWriter()
        rules.encode(to: &writer)
        put(.access, writer)
    }

    /// Makes this change fail if the access rules change first. So no order commits after its
    /// principal has lost the right to give it.
    mutating func dependOnRules() {
        conditions.append(
            KeyCondition(key: DirectoryKey.access.bytes, condition: state.condition(on: .access)))
    }

    /// The largest number of events that wait in tablet 1 for the audit log.
    private static let eventsMax = 1_024

    /// Adds the event of this change, so that both commit together.
    ///
    /// - Returns: false if too many events wait in tablet 1. The change then has no event.
    package mutating func record(_ event: AuditEvent, under key: UInt64) -> Bool {
        guard state.events.count < DirectoryChange.eventsMax else { return false }
        var writer = ByteWriter()
        event.encode(to: &writer)
        put(.event(key), writer)
        return true
    }

    package mutating func delete(_ key: DirectoryKey) {
        conditions.append(KeyCondition(key: key.bytes, condition: state.condition(on: key)))
        operations.append(.delete(key: key.bytes, condition: .none))
    }
}

extension DirectoryState {
    /// Returns the change that stores the progress of the scheduled comparison.
    package func change(storing comparison: ComparisonRecord) -> DirectoryChange {
        var change = DirectoryChange(self)
        change.put(comparison)
        return change
    }
}

extension AccessRules {
    /// Returns the version of the next change. It is at least `time`. After a recovery has set
    /// tablet 1 back, it is therefore still above the versions that nodes and tablets remember.
    func nextVersion(at time: WallTime) -> Timestamp { max(version.next, Timestamp(time)) }
}
