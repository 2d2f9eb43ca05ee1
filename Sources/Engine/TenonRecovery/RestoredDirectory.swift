import TenonCore
import TenonKV
import TenonRaft
import TenonWire

/// The nodes, keyspaces and tablets that the survivors know, if the chosen copy of tablet 1 is
/// older (Rule C10). The recovery appends these records to the log of that copy.
///
/// Each node saves a copy of the directory, also without a replica of tablet 1. Such a copy is a
/// committed state, but can lack the last second. The survivors' replicas supply later splits.
package struct RestoredDirectory: Hashable, Sendable {
    /// The gap above the known replicas of a tablet without a record, for removed ones (Rule I3).
    private static let replicaGap: UInt64 = 1_000

    /// The records. Their version is not below any version in the chosen copy of tablet 1.
    private var content: Directory
    /// The splits that the survivors apply after their start.
    private var splits: [TabletSplit] = []
    /// The highest number of a deleted tablet, if it is above all records.
    private var retired: TabletID?

    /// Returns nil if the plan does not set tablet 1 back behind `saved`.
    ///
    /// - Parameters:
    ///   - saved: the newest copy of the directory that a survivor has saved.
    ///   - copies: the newest copy with data of each tablet that is not merged away.
    init?(
        _ saved: Directory, copies: [SurvivorReport.Tablet], _ plan: RecoveryPlan,
        _ reports: [SurvivorReport]
    ) {
        // Later versions in the log prove nothing, because they can come from an isolated leader.
        guard let first = plan.tablets.first, first.tablet == .directory,
            saved.version > first.lossStart, saved.version != first.lastVersion,
            let chosen = reports.first(where: { $0.node == first.chosen.node }),
            !chosen.directoryVersions.contains(saved.version), !isPlanted(.savedDirectoryIgnored)
        else { return nil }
        content = saved
        content.version = max(saved.version, first.lastVersion)
        keepVoters(of: plan, reports)
        guard !isPlanted(.unrecordedSplitIgnored) else { return }
        let recorded = Set(saved.tablets.map(\.id))
        let unrecorded = copies.filter { !recorded.contains($0.tablet) }
        for copy in unrecorded.sorted(by: { $0.lower < $1.lower }) { add(copy, among: copies) }
        splits = copies.flatMap(\.splits).filter { [content] split in
            content.tablets.contains { $0.id == split.tablet && $0.generation == split.generation }
        }
    }

    /// A removed node can have the last copy of a tablet. It leaves again when this copy has moved.
    private mutating func keepVoters(of plan: RecoveryPlan, _ reports: [SurvivorReport]) {
        let voters = Set(plan.tablets.flatMap(\.voters))
        for report in reports where voters.contains(report.node) {
            guard content.node(report.node) == nil, var node = report.directory.node(report.node)
            else { continue }
            node.state = .leaving
            content.nodes = (content.nodes + [node]).sorted { $0.id < $1.id }
        }
    }

    /// Records the new tablet of a later split, or the source of a merge that its receiver lacks.
    private mutating func add(_ copy: SurvivorReport.Tablet, among copies: [SurvivorReport.Tablet])
    {
        guard let holder = content.tablet(of: copy.keyspace, holding: copy.lower),
            holder.lower < copy.lower, let members = copy.membership,
            let place = content.tablets.firstIndex(of: holder)
        else { return }
        if let own = copies.first(where: { $0.tablet == holder.id }), own.upper == copy.lower {
            content.tablets[place].generation = own.generation
        } else if copy.generation > holder.generation {
            content.tablets[place].generation = holder.generation.next
        } else {
            return
        }
        content.tablets[place].upper = copy.lower
        let highest = members.members.map(\.replica).max() ?? copy.replica
        // A copy with another range counts as set back, and the directory settles the difference.
        let record = TabletDescriptor(
            id: copy.tablet, keyspace: copy.keyspace,
            generation: copy.upper == holder.upper ? copy.generation : copy.generation.next,
            lower: copy.lower, upper: holder.upper, configuration: .none, voters: members.incoming,
            nextReplica: ReplicaID(highest.rawValue + RestoredDirectory.replicaGap))
        content.tablets.insert(record, at: place + 1)
    }

    /// Keeps these numbers from new tablets, whose replicas a tombstone would forbid (Rule I3).
    mutating func retire(_ used: [TabletID]) {
        let recorded = (content.tablets.map(\.id) + splits.map(\.newTablet)).max() ?? .directory
        retired = used.filter { $0 > recorded && $0.rawValue < Limits.numberBound }.max()
    }

    // MARK: Applying

    /// The directory after ``entries(after:)``. Each survivor saves this copy, so it accepts all
    /// other survivors at once, and adopts no older state while tablet 1 applies its log.
    var copy: Directory {
        var copy = content
        copy.version = content.version.advanced(by: UInt64(operations.count))
        return copy
    }

    /// Returns the entries of tablet 1 that replace its records.
    func entries(after position: LogPosition) -> [Entry] {
        var (entries, base) = ([Entry](), content.version.next)
        var rest = operations.map { Bytes(Command(operation: $0).encoded()) }[...]
        while !rest.isEmpty {
            var batch = CommandBatchBuilder(clusterVersion: .oldestLive)
            while let command = rest.first, batch.accepts(bytes: command.count) {
                batch.append(rest.removeFirst())
            }
            let next = base.advanced(by: UInt64(batch.count))
            entries.append(
                Entry(
                    index: (entries.last?.index ?? position.index).next, term: position.term,
                    kind: .commands, payload: batch.finish(base: base)))
            base = next
        }
        return entries
    }

    private var operations: [Operation] {
        let (lowest, highest) = (TabletID(0), TabletID(.max))
        let replaced: [(DirectoryKey, DirectoryKey)] = [
            (.node(NodeID(0)), .node(NodeID(.max))),
            (.keyspace(KeyspaceID(0)), .keyspace(KeyspaceID(.max))),
            (.tablet(lowest), .tablet(highest)), (.split(lowest), .split(highest)),
            (.merge(lowest), .merge(highest)),
        ]
        var operations = replaced.map {
            Operation.deleteRange(from: $0.bytes, to: $1.bytes.successor)
        }
        func put(_ key: DirectoryKey, _ encode: (inout ByteWriter) -> Void) {
            var writer = ByteWriter()
            encode(&writer)
            operations.append(.put(key: key.bytes, value: Bytes(writer.take()), condition: .none))
        }
        put(.logic, content.logic.encode)
        if content.logic.inForce >= .rangeTransactions { put(.repair, content.repair.encode) }
        if let encryption = content.encryption { put(.encryption, encryption.encode) }
        if !content.custody.isEmpty { put(.custody, content.custody.encode) }
        for node in content.nodes { put(.node(node.id), node.encode) }
        for keyspace in content.keyspaces { put(.keyspace(keyspace.id), keyspace.encode) }
        for var tablet in content.tablets {
            tablet.leader = NodeID(0)
            put(.tablet(tablet.id), tablet.encode)
        }
        for split in splits { put(.split(split.tablet), split.encode) }
        if let retired {
            // The directory raises its free numbers above this record, and then deletes it.
            let record = TabletDescriptor(
                id: retired, keyspace: .default, generation: .first, lower: Bytes(), upper: nil,
                configuration: .none, voters: [], nextReplica: ReplicaID(1))
            put(.leftover(retired), record.encode)
        }
        return operations
    }

    // MARK: Bytes

    /// Layout: split count 4 · splits · (flag 1, retired tablet 8) · directory.
    func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(splits.count))
        for split in splits { split.encode(to: &writer) }
        writer.flag(retired != nil)
        if let retired { writer.identifier(retired) }
        content.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        for _ in 0..<(try reader.count("splits", itemBytes: 36, atMost: Directory.tabletsMax)) {
            splits.append(try TabletSplit(from: &reader))
        }
        if try reader.flag("retired") { retired = try reader.identifier(TabletID.self) }
        content = try Directory(from: &reader)
        guard content.version.rawValue < Limits.numberBound else {
            throw .malformed("version \(content.version) of a directory")
        }
    }
}
