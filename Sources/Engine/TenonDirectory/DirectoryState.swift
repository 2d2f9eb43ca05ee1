package import TenonCore
package import TenonWire

/// The content of tablet 1: the directory, and the version of each record. A change of a record
/// applies only if the record still has this version.
package struct DirectoryState: Sendable {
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
    /// The version and the size in bytes of each record.
    private var stamps: [DirectoryKey: (version: Timestamp, bytes: Int)] = [:]
    /// The total size of all records, in bytes.
    private var bytes = 0
    private var index = DirectoryIndex()
    /// The free numbers as tablet 1 has them.
    private var storedNumbers: DirectoryNumbers?
    /// The changes of ``directory`` since the last ``finish(at:)``.
    private var delta = DirectoryDelta(besides: Directory(nodes: [], keyspaces: [], tablets: []))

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

    /// Decodes new or changed pairs of tablet 1, in key order. The state is usable only after
    /// ``finish(at:)``, and not after an error.
    package mutating func add(
        _ records: some Sequence<(key: Bytes, value: StoredValue)>
    ) throws(DecodingError) {
        for record in records { try set(DirectoryKey(record.key), to: record.value) }
    }

    /// Applies the changes of tablet 1, and returns their effect on ``directory``.
    ///
    /// - Complexity: O(changes · log tablets + nodes).
    package mutating func apply(_ changes: ChangedRecords) throws(DecodingError) -> DirectoryDelta {
        try add(changes.written)
        for key in changes.deleted { try set(DirectoryKey(key), to: nil) }
        return finish(at: changes.version)
    }

    /// Decodes a record, or removes it if `value` is nil.
    private mutating func set(_ key: DirectoryKey, to value: StoredValue?) throws(DecodingError) {
        bytes += (value?.bytes.count ?? 0) - (stamps[key]?.bytes ?? 0)
        stamps[key] = value.map { ($0.version, $0.bytes.count) }
        let record = Record(bytes: value?.bytes)
        switch key {
        case .numbers: storedNumbers = try record.read(DirectoryNumbers.init(from:))
        case .node(let id):
            delta.changed.nodes.set(try record.read(Directory.Node.init(from:)), at: id, by: \.id)
        case .keyspace(let id):
            let keyspace = try record.read(Directory.Keyspace.init(from:))
            if let keyspace { delta.changed.keyspaces.append(keyspace) }
            if keyspace == nil { delta.removedKeyspaces.append(id) }
            let drop = value.map { KeyspaceDrop(of: id, at: $0.version) }
            delta.changed.drops.set(
                keyspace?.isDropped == true ? drop : nil, at: id, by: \.keyspace)
        case .tablet(let id):
            let tablet = try record.read(TabletDescriptor.init(from:))
            if let tablet { delta.changed.tablets.append(tablet) }
            if tablet == nil { delta.removedTablets.append(id) }
        case .merge(let id):
            merges.set(try record.read(MergeRecord.init(from:)), at: id, by: \.plan.source.tablet)
        case .looseBorder(let id):
            borderCauses[id] = try record.read(BorderCause.init(from:))
            looseBorders.set(value == nil ? nil : id, at: id, by: \.self)
        case .leftover(let id):
            leftovers.set(try record.read(TabletDescriptor.init(from:)), at: id, by: \.id)
        case .manualMove(let id): manualMoves.set(try record.read { _ in id }, at: id, by: \.self)
        case .split(let id):
            splits.set(try record.read(TabletSplit.init(from:)), at: id, by: \.tablet)
        case .access: rules = try record.read(AccessRules.init(from:)) ?? .founding
        case .repair:
            delta.changed.repair = try record.read(RepairRecord.init(from:)) ?? RepairRecord()
        case .obstacles:
            delta.changed.obstacles = try record.list("obstacles", atMost: MoveObstacle.keptMax)
        case .drills: delta.changed.drills = try record.list("drills", atMost: DrillRecord.keptMax)
        case .verification:
            delta.changed.verification = try record.read(VerificationRecord.init(from:))
        case .comparison: delta.changed.comparison = try record.read(ComparisonRecord.init(from:))
        case .encryption: delta.changed.encryption = try record.read(EncryptionPlan.init(from:))
        case .custody:
            delta.changed.custody = try record.read(KeyCustody.init(from:)) ?? KeyCustody()
        case .logic:
            delta.changed.logic = try record.read(ClusterLogic.init(from:)) ?? ClusterLogic(.first)
        case .backups: delta.changed.backups = try record.read(Self.backups(from:)) ?? []
        case .standby: delta.changed.standby = try record.read(StandbyProgress.init(from:))
        case .event(let number):
            events.removeAll { $0.key == number }
            guard let value, var event = try record.read(AuditEvent.init(from:)) else { return }
            event.number = value.version.rawValue
            let place = events.firstPlace { ($0.event.number, $0.key) > (event.number, number) }
            events.insert((number, event), at: place)
        }
    }

    /// Completes the state after the last call of ``add(_:)``, and returns the change of
    /// ``directory``.
    @discardableResult
    package mutating func finish(at version: Timestamp) -> DirectoryDelta {
        var done = delta
        done.changed.version = version
        done.changed.safeguards = rules.safeguards
        done.changed.pairing = rules.pairing
        index.apply(done, to: &directory)
        done.digest = index.digest
        delta = DirectoryDelta(besides: directory)
        skipUsedNumbers(after: done)
        checkInvariants()
        return done
    }

    /// Raises the free numbers above all records. A recovery cannot read them in the log (Rule C10).
    private mutating func skipUsedNumbers(after delta: DirectoryDelta) {
        guard var free = storedNumbers else { return numbers = nil }
        // The unchanged records are below the last free numbers.
        let areOthersBelow = numbers.map {
            $0.keyspace <= free.keyspace && $0.tablet <= free.tablet
        }
        let keyspaces = areOthersBelow == true ? delta.changed.keyspaces : directory.keyspaces
        let tablets = areOthersBelow == true ? delta.changed.tablets : directory.tablets
        for node in directory.nodes { free.node = max(free.node, node.id.next) }
        // Nodes erase the keys of each keyspace that has the number of a destroyed one.
        let destroyed = directory.encryption?.destructions.map(\.keyspace) ?? []
        let dropped = directory.custody.dropped.map(\.keyspace)
        for id in keyspaces.map(\.id) + destroyed + dropped where !id.isSystem {
            free.keyspace = max(free.keyspace, id.next)
        }
        for id in tablets.map(\.id) + leftovers.map(\.id) + splits.map(\.newTablet) {
            free.tablet = max(free.tablet, id.next)
        }
        (areNumbersUnsaved, numbers) = (free != storedNumbers, free)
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

    /// ``directory`` with its index. - Complexity: O(1).
    package var indexedDirectory: IndexedDirectory { IndexedDirectory(directory, index) }

    /// Returns the record of a tablet.
    ///
    /// - Complexity: O(1).
    package func tablet(_ id: TabletID) -> TabletDescriptor? { index.tablet(id) }

    /// Returns the tablet that ends where `next` begins; nil for the first tablet of a keyspace.
    func tablet(before next: TabletDescriptor) -> TabletDescriptor? {
        guard let own = tablet(next.id).map(TabletPlace.init) else { return nil }
        let before = directory.tablets[..<directory.tablets.firstPlace { TabletPlace($0) >= own }]
            .last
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
    package func version(of key: DirectoryKey) -> Timestamp? { stamps[key]?.version }

    /// Returns the condition that no other change has touched the record since this state was read.
    func condition(on key: DirectoryKey) -> Condition {
        version(of: key).map { .version($0) } ?? .absent
    }
}

/// The conditions that hold after each ``DirectoryState/finish(at:)``, with any records.
extension DirectoryState {
    /// The most records with which each change is checked. A check visits all of them.
    private static let checkedRecordsMax = 512

    /// Traps if a value that follows the changes differs from the value that all records give, in
    /// debug builds and under the package trait `InvariantChecks`.
    private func checkInvariants() {
        #if INVARIANT_CHECKS
            guard stamps.count <= Self.checkedRecordsMax else { return }
            checkLists()
            checkNumbers()
        #endif
    }

    private func checkLists() {
        // Tidy: the order does not change a sum.
        let total = stamps.values.reduce(0) { $0 + $1.bytes }
        precondition(bytes == total, "the directory counts \(bytes) B, and has \(total) B")
        precondition(
            looseBorders == borderCauses.keys.sorted(),
            "the loose borders are \(looseBorders), and \(borderCauses.keys.sorted()) have a cause")
        for (earlier, later) in zip(events, events.dropFirst()) {
            precondition(
                (earlier.event.number, earlier.key) < (later.event.number, later.key),
                "event \(earlier.event.number) stands before event \(later.event.number)")
        }
    }

    /// A new node, keyspace or tablet never gets the number of a present one (Rule C10).
    private func checkNumbers() {
        guard let free = numbers else { return }
        for node in directory.nodes {
            precondition(node.id < free.node, "node \(node.id) exists, and \(free.node) is free")
        }
        for id in directory.keyspaces.map(\.id) where !id.isSystem {
            precondition(id < free.keyspace, "keyspace \(id) exists, and \(free.keyspace) is free")
        }
        for id in directory.tablets.map(\.id) + splits.map(\.newTablet) {
            precondition(id < free.tablet, "tablet \(id) exists, and \(free.tablet) is free")
        }
    }
}

/// The records of tablet 1 that have changed, each once and in key order.
package struct ChangedRecords {
    package var written: [(key: Bytes, value: StoredValue)] = []
    package var deleted: [Bytes] = []
    /// The version of tablet 1 after the changes.
    package let version: Timestamp

    /// Begins without any change.
    package init(version: Timestamp) { self.version = version }

    /// Whether a step of the controller can depend on the changes. Mere results of audits and checks
    /// need no round, which would visit all tablets.
    var concernsController: Bool {
        (written.map(\.key) + deleted).contains {
            switch try? DirectoryKey($0) {
            case .event, .drills, .verification, .comparison: false
            default: true
            }
        }
    }
}

/// The value of a key of tablet 1.
private struct Record {
    /// Nil if the key is deleted.
    let bytes: Bytes?

    func read<Value>(_ decode: (inout ByteReader) throws(DecodingError) -> Value)
        throws(DecodingError) -> Value?
    {
        guard let bytes else { return nil }
        var reader = ByteReader(bytes)
        let value = try decode(&reader)
        try reader.finish()
        return value
    }

    func list<Value: WireValue>(_ field: String, atMost bound: Int) throws(DecodingError) -> [Value]
    {
        try read { reader throws(DecodingError) in try reader.list(field, atMost: bound) } ?? []
    }
}
