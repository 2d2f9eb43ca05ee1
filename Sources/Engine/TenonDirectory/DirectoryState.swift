package import TenonCore
package import TenonWire

/// The content of tablet 1: the directory, and the version of each record. A change of a record
/// applies only if the record still has this version.
package struct DirectoryState {
    package private(set) var directory = Directory(nodes: [], keyspaces: [], tablets: [])
    /// The next free numbers; nil until the first leader has written the initial records.
    package private(set) var numbers: DirectoryNumbers?
    /// Whether the stored numbers are below ``numbers``, because a recovery has added records.
    private(set) var areNumbersUnsaved = false
    /// The unfinished splits, sorted by tablet.
    package private(set) var splits: [TabletSplit] = []
    /// The unfinished merges, sorted by source.
    package private(set) var merges: [MergeRecord] = []
    /// The tablets that may merge into the tablet before them by themselves.
    private(set) var looseBorders: [TabletID] = []
    /// The cause of each of the ``looseBorders``.
    private(set) var borderCauses: [TabletID: BorderCause] = [:]
    /// The deleted tablets of dropped keyspaces that absent nodes still have (Rule D3).
    package private(set) var leftovers: [TabletDescriptor] = []
    /// The tablets of which an operator has recently moved a replica, sorted.
    private(set) var manualMoves: [TabletID] = []
    package private(set) var rules = AccessRules.founding
    /// The events of cluster changes that the audit log may lack, oldest first. Each event has the
    /// version of its change as its number.
    package private(set) var events: [(key: UInt64, event: AuditEvent)] = []
    private var versions: [DirectoryKey: Timestamp] = [:]
    /// The total size of all records, in bytes.
    private var bytes = 0
    /// The index of each tablet in `directory.tablets`, for lookups in constant time.
    private var indexes: [TabletID: Int] = [:]

    /// Creates the state of an empty tablet 1.
    package init() {}

    /// Creates the state from `records`, which are all pairs of tablet 1 in key order.
    ///
    /// - Throws: `DecodingError` if a record is malformed.
    package init(
        _ records: some Sequence<(key: Bytes, value: StoredValue)>, at version: Timestamp
    ) throws(DecodingError) {
        try add(records)
        finish(at: version)
    }

    /// Decodes the next pairs of tablet 1. The state is usable only after ``finish(at:)``.
    package mutating func add(
        _ records: some Sequence<(key: Bytes, value: StoredValue)>
    ) throws(DecodingError) {
        for record in records {
            let key = try DirectoryKey(record.key)
            versions[key] = record.value.version
            bytes += record.value.bytes.count
            var reader = ByteReader(record.value.bytes)
            switch key {
            case .numbers: numbers = try DirectoryNumbers(from: &reader)
            case .node: directory.nodes.append(try Directory.Node(from: &reader))
            case .keyspace: directory.keyspaces.append(try Directory.Keyspace(from: &reader))
            case .tablet: directory.tablets.append(try TabletDescriptor(from: &reader))
            case .merge: merges.append(try MergeRecord(from: &reader))
            case .looseBorder(let id):
                looseBorders.append(id)
                borderCauses[id] = try BorderCause(from: &reader)
            case .leftover: leftovers.append(try TabletDescriptor(from: &reader))
            case .manualMove(let id): manualMoves.append(id)
            case .split: splits.append(try TabletSplit(from: &reader))
            case .access: rules = try AccessRules(from: &reader)
            case .repair: directory.repair = try RepairRecord(from: &reader)
            case .obstacles:
                directory.obstacles = try reader.list("obstacles", atMost: MoveObstacle.keptMax)
            case .drills: directory.drills = try reader.list("drills", atMost: DrillRecord.keptMax)
            case .verification: directory.verification = try VerificationRecord(from: &reader)
            case .comparison: directory.comparison = try ComparisonRecord(from: &reader)
            case .encryption: directory.encryption = try EncryptionPlan(from: &reader)
            case .custody: directory.custody = try KeyCustody(from: &reader)
            case .logic: directory.logic = try ClusterLogic(from: &reader)
            case .backups:
                directory.backups = try reader.list("backups", atMost: BackupRecord.keptMax)
            case .event(let number):
                var event = try AuditEvent(from: &reader)
                event.number = record.value.version.rawValue
                events.append((number, event))
            }
            try reader.finish()
        }
    }

    /// Completes the state after the last call of ``add(_:)``.
    package mutating func finish(at version: Timestamp) {
        directory.version = version
        directory.drops = directory.keyspaces.filter(\.isDropped).map { [versions] in
            KeyspaceDrop(of: $0.id, at: versions[.keyspace($0.id)] ?? version)
        }
        directory.safeguards = rules.safeguards
        events.sort { $0.event.number < $1.event.number }
        directory.tablets.sort { ($0.keyspace, $0.lower) < ($1.keyspace, $1.lower) }
        indexes.reserveCapacity(directory.tablets.count)
        for index in directory.tablets.indices { indexes[directory.tablets[index].id] = index }
        skipUsedNumbers()
    }

    /// Raises the free numbers above all records. A recovery cannot read them in the log (Rule C10).
    private mutating func skipUsedNumbers() {
        guard var free = numbers else { return }
        for node in directory.nodes { free.node = max(free.node, node.id.next) }
        // Nodes erase the keys of each keyspace that has the number of a destroyed one.
        let destroyed = directory.encryption?.destructions.map(\.keyspace) ?? []
        let dropped = directory.custody.dropped.map(\.keyspace)
        for id in directory.keyspaces.map(\.id) + destroyed + dropped where !id.isSystem {
            free.keyspace = max(free.keyspace, id.next)
        }
        for id in (directory.tablets + leftovers).map(\.id) + splits.map(\.newTablet) {
            free.tablet = max(free.tablet, id.next)
        }
        (areNumbersUnsaved, numbers) = (free != numbers, free)
    }

    /// Whether the cluster may have `count` more tablets. The new tablets of unfinished splits
    /// already count as tablets.
    ///
    /// - Complexity: O(splits).
    func hasRoom(forTablets count: Int) -> Bool {
        let planned = splits.count { tablet($0.newTablet) == nil }
        return directory.tablets.count + planned + count <= Directory.tabletsMax
            && bytes < Directory.bytesMax
    }

    /// Returns the record of a tablet.
    ///
    /// - Complexity: O(1).
    package func tablet(_ id: TabletID) -> TabletDescriptor? {
        indexes[id].map { directory.tablets[$0] }
    }

    /// Returns the tablet that ends where `next` begins; nil for the first tablet of a keyspace.
    func tablet(before next: TabletDescriptor) -> TabletDescriptor? {
        let before = indexes[next.id].flatMap { directory.tablets[..<$0].last }
        return before?.keyspace == next.keyspace && before?.upper == next.lower ? before : nil
    }

    /// Returns the unfinished split of a tablet; nil if the tablet is not being split.
    func split(of id: TabletID) -> TabletSplit? { splits.first { $0.tablet == id } }

    /// Whether a tablet is part of an unfinished split or merge. The members of such a tablet must
    /// not change, and no other split or merge of it may begin.
    func isBeingSplit(_ id: TabletID) -> Bool {
        splits.contains { $0.tablet == id || $0.newTablet == id }
            || merges.contains { $0.retired == nil && $0.concerns(id) }
    }

    /// Returns the version at which a record was last written; nil if the record does not exist.
    package func version(of key: DirectoryKey) -> Timestamp? { versions[key] }

    /// Returns the condition that no other change has touched the record since this state was read.
    func condition(on key: DirectoryKey) -> Condition {
        versions[key].map { .version($0) } ?? .absent
    }
}
