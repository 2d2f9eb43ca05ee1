package import TenonCore
package import TenonRaft
import TenonWire

/// The plan of an operator's recovery (Rule C10). The plan contains everything that
/// ``FolderRecovery`` needs, so each survivor can apply its part without the other survivors.
package struct RecoveryPlan: Hashable, Sendable {
    package var cluster: ClusterID
    /// The epoch that ends.
    package var epoch: Epoch
    /// The epoch that begins. The number is higher than ``epoch``, and differs from the new epoch
    /// of every other plan.
    package var newEpoch: Epoch
    /// The nodes that the operator declared destroyed or disconnected for ever.
    package var lost: [Node]
    /// The nodes whose reports the plan is made from.
    package var survivors: [Node]
    /// The nodes that are neither lost nor reported. The plan assumes that these replicas can still
    /// vote, but continues no tablet from their copies.
    package var missing: [Node]
    /// The end of the time in which lost writes can have been acknowledged. This is the time of the
    /// loss, plus ``clockMargin``.
    package var lossEnd: WallTime
    /// The tablets that have lost their majority, sorted by number. Tablet 1, the directory, comes
    /// first.
    package var tablets: [Tablet]
    /// The tablets that have lost their majority and have no whole copy with data. The operator
    /// gave up their data, so the plan does not change them.
    package var abandoned: [TabletID]
    /// The tablets that the survivors create only after their start, because they have not applied
    /// the splits. These tablets will have no majority, and need another recovery.
    package var newTablets: [TabletID] = []
    /// The transactions that may be left in only some of their tablets, as far as the survivors
    /// remember them.
    package var torn: [TornTransaction] = []
    /// The tablets that may keep parts of further torn transactions, which no survivor remembers.
    /// If there are none, ``torn`` is complete.
    package var unchecked: [TabletID] = []
    /// The records that replace those of tablet 1; nil if no survivor knows newer ones.
    package var directory: RestoredDirectory?
    /// Whether the recovered directory is known to list all survivors. This needs cluster version
    /// 5.
    var listsAllSurvivors = false
    /// The tablets that lose no acknowledged write, unless an operator has lifted their rule
    /// unknown to the survivors (Rule C13). This needs cluster version 5.
    package var complete: [TabletID] = []

    /// The survivors without a copy of the recovered directory, which may be older than their join.
    package var possiblyUnlisted: [Node] {
        guard !listsAllSurvivors, let directory = tablets.first(where: { $0.tablet == .directory })
        else { return [] }
        let voters = directory.membership.incoming.map(\.node)
        return survivors.filter { !voters.contains($0.id) }
    }

    package init(
        cluster: ClusterID, epoch: Epoch, newEpoch: Epoch, lost: [Node], survivors: [Node],
        missing: [Node], lossEnd: WallTime, tablets: [Tablet], abandoned: [TabletID]
    ) {
        self.cluster = cluster
        self.epoch = epoch
        self.newEpoch = newEpoch
        self.lost = lost
        self.survivors = survivors
        self.missing = missing
        self.lossEnd = lossEnd
        self.tablets = tablets
        self.abandoned = abandoned
    }

    package struct Node: Hashable, Sendable {
        package var id: NodeID
        package var name: String
        /// `HOST:PORT`, or several with `+` between them. If a process answers at an address of a
        /// lost node, `tenon recover` refuses the plan.
        package var address: String

        package init(id: NodeID, name: String, address: String) {
            self.id = id
            self.name = name
            self.address = address
        }
    }

    /// A survivor's copy of a tablet, as the survivor's report describes the copy.
    package struct Copy: Hashable, Sendable {
        package var member: Member
        package var last: LogPosition
        /// The reason why the copy is not whole; empty for a whole copy.
        package var problem: String
        /// The entries of this copy that the recovery cuts. The chosen copy has other entries in
        /// their place, or none.
        package var cut: ClosedRange<LogIndex>?

        package init(
            member: Member, last: LogPosition, problem: String, cut: ClosedRange<LogIndex>?
        ) {
            self.member = member
            self.last = last
            self.problem = problem
            self.cut = cut
        }

        package var lastIndex: LogIndex { last.index }
        package var lastTerm: Term { last.term }
    }

    /// The recovery of a tablet.
    package struct Tablet: Hashable, Sendable {
        package var tablet: TabletID
        /// The copy from which the tablet continues. Of the whole copies with data, and the
        /// witnesses that continue one, this copy has the highest term, then the highest index.
        package var chosen: Member
        /// The last entry that the chosen copy keeps. The new entries follow it.
        package var last: LogPosition
        /// The term of the new configuration's entry, higher than every term that a survivor knows.
        package var term: Term
        /// The highest commit that a whole copy with data knows. The chosen copy has this entry.
        package var commit: LogIndex
        package var membership: Membership
        /// The recovery keeps every acknowledged write up to this version. Later acknowledged
        /// writes may be lost. Zero if no whole copy knows a committed command.
        package var lossStart: Timestamp
        /// The version of the last command in the chosen copy.
        package var lastVersion: Timestamp
        /// Whether the directory records a newer configuration than the chosen copy has. The copy
        /// then lacks at least one committed entry.
        package var isOutdated: Bool
        /// The copies of all survivors, including the chosen copy, sorted by node.
        package var copies: [Copy]
        /// Nil if the chosen log keeps its transactions whole as it is. Needs cluster version 7.
        var mending: Mending?

        package init(
            tablet: TabletID, chosen: Member, last: LogPosition, term: Term, commit: LogIndex,
            membership: Membership, lossStart: Timestamp, lastVersion: Timestamp,
            isOutdated: Bool, copies: [Copy]
        ) {
            self.tablet = tablet
            self.chosen = chosen
            self.last = last
            self.term = term
            self.commit = commit
            self.membership = membership
            self.lossStart = lossStart
            self.lastVersion = lastVersion
            self.isOutdated = isOutdated
            self.copies = copies
        }

        package var lastIndex: LogIndex { last.index }
        package var lastTerm: Term { last.term }

        /// The nodes of the new configuration's voters.
        package var voters: [NodeID] { membership.incoming.map(\.node).sorted() }
    }

    /// The text that the operator must type to confirm the plan.
    package var confirmation: String {
        "recover \(cluster) losing \(lost.map(\.name).joined(separator: ","))"
    }

    /// The lowest ``Tablet/lossStart``. Acknowledged writes above this version may be lost. Nil if
    /// the plan recovers no tablet.
    package var lossStart: Timestamp? { tablets.map(\.lossStart).min() }
}

/// The bytes of a plan, little-endian.
///
///     magic 4 · version 2 · cluster 16 · epoch 8 · new epoch 8 · loss end 8 · lost · survivors ·
///     missing · tablet count 4 · tablets · abandoned count 4 · tablet 8… ·
///     new tablet count 4 · tablet 8… · torn count 4 · torn transactions ·
///     (unchecked count 4 · tablet 8…, if there are any or more follows) ·
///     (lists all survivors 1 · (flag 1, directory), from cluster version 5 on) ·
///     (complete count 4 · tablet 8…, if there are any or more follows) ·
///     ((flag 1, mending) of each tablet, if there is any) · CRC-32C 4
extension RecoveryPlan {
    private static let magic: UInt32 = 0x5052_4E54  // "TNRP"
    private static let formatVersion: UInt16 = 4

    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 4_096)
        writer.uint32(RecoveryPlan.magic)
        writer.uint16(RecoveryPlan.formatVersion)
        writer.identifier(cluster)
        writer.identifier(epoch)
        writer.identifier(newEpoch)
        writer.uint64(lossEnd.milliseconds)
        for list in [lost, survivors, missing] {
            writer.uint32(UInt32(list.count))
            for node in list { node.encode(to: &writer) }
        }
        writer.uint32(UInt32(tablets.count))
        for tablet in tablets { tablet.encode(to: &writer) }
        writer.tablets(abandoned)
        writer.tablets(newTablets)
        writer.uint32(UInt32(torn.count))
        for transaction in torn { transaction.encode(to: &writer) }
        let isMended = tablets.contains { $0.mending != nil }
        let hasMore = listsAllSurvivors || directory != nil || !complete.isEmpty || isMended
        if !unchecked.isEmpty || hasMore { writer.tablets(unchecked) }
        if hasMore {
            writer.flag(listsAllSurvivors)
            writer.flag(directory != nil)
            directory?.encode(to: &writer)
        }
        if !complete.isEmpty || isMended { writer.tablets(complete) }
        for tablet in tablets where isMended {
            writer.flag(tablet.mending != nil)
            tablet.mending?.encode(to: &writer)
        }
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return writer.take()
    }

    /// - Throws: `DecodingError` unless the bytes are exactly a complete plan.
    package init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = try ByteReader.checked(
            bytes, magic: RecoveryPlan.magic, version: RecoveryPlan.formatVersion)
        cluster = try reader.identifier(ClusterID.self)
        epoch = try reader.identifier(Epoch.self)
        newEpoch = try reader.identifier(Epoch.self)
        lossEnd = WallTime(milliseconds: try reader.uint64())
        lost = try RecoveryPlan.nodes(from: &reader)
        survivors = try RecoveryPlan.nodes(from: &reader)
        missing = try RecoveryPlan.nodes(from: &reader)
        tablets = []
        let count = try reader.count("tablets", itemBytes: 80, atMost: Directory.tabletsMax)
        for _ in 0..<count { tablets.append(try Tablet(from: &reader)) }
        abandoned = try reader.tablets("abandoned")
        newTablets = try reader.tablets("new tablets")
        for _ in 0..<(try reader.count("torn transactions", itemBytes: 16)) {
            torn.append(try TornTransaction(from: &reader))
        }
        if !reader.isAtEnd { unchecked = try reader.tablets("unchecked") }
        if !reader.isAtEnd {
            listsAllSurvivors = try reader.flag("lists all survivors")
            if try reader.flag("directory") { directory = try RestoredDirectory(from: &reader) }
        }
        if !reader.isAtEnd { complete = try reader.tablets("complete") }
        for place in reader.isAtEnd ? 0..<0 : tablets.indices where try reader.flag("mending") {
            tablets[place].mending = try Mending(from: &reader)
        }
        try reader.finish()
        guard newEpoch > epoch else { throw .malformed("an epoch that does not rise") }
    }

    private static func nodes(from reader: inout ByteReader) throws(DecodingError) -> [Node] {
        var nodes: [Node] = []
        let count = try reader.count("nodes", itemBytes: 12, atMost: Directory.nodesMax)
        for _ in 0..<count { nodes.append(try Node(from: &reader)) }
        return nodes
    }
}

extension RecoveryPlan.Node {
    /// Layout: id 4 · name · address.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(id)
        writer.lengthPrefixed(name)
        writer.lengthPrefixed(address)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        id = try reader.identifier(NodeID.self)
        name = try reader.lengthPrefixedText("name", atMost: Limits.nameBytesMax)
        address = try reader.lengthPrefixedText("address", atMost: Limits.addressBytesMax)
    }
}

extension RecoveryPlan.Copy {
    private static let problemBytesMax = 8_192

    /// Layout:
    ///
    ///     member 12 · last index 8 · last term 8 · problem · (flag 1, first cut 8 · last cut 8)
    fileprivate func encode(to writer: inout ByteWriter) {
        member.encode(to: &writer)
        writer.identifier(last.index)
        writer.identifier(last.term)
        writer.lengthPrefixed(problem)
        writer.flag(cut != nil)
        if let cut {
            writer.identifier(cut.lowerBound)
            writer.identifier(cut.upperBound)
        }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        member = try Member(from: &reader)
        last = try reader.position()
        problem = try reader.lengthPrefixedText(
            "problem", atMost: RecoveryPlan.Copy.problemBytesMax)
        if try reader.flag("cut") {
            let first = try reader.identifier(LogIndex.self)
            let end = try reader.identifier(LogIndex.self)
            guard first <= end else { throw .malformed("entries cut from \(first) to \(end)") }
            cut = first...end
        }
    }
}

extension RecoveryPlan.Tablet {
    /// Layout:
    ///
    ///     tablet 8 · chosen 12 · last index 8 · last term 8 · term 8 · commit 8 · loss start 8 ·
    ///     last version 8 · outdated 1 · membership · copy count 4 · copies
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(tablet)
        chosen.encode(to: &writer)
        writer.identifier(last.index)
        writer.identifier(last.term)
        writer.identifier(term)
        writer.identifier(commit)
        writer.identifier(lossStart)
        writer.identifier(lastVersion)
        writer.flag(isOutdated)
        writer.lengthPrefixed(membership.encoded())
        writer.uint32(UInt32(copies.count))
        for copy in copies { copy.encode(to: &writer) }
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        tablet = try reader.identifier(TabletID.self)
        chosen = try Member(from: &reader)
        last = try reader.position()
        term = try reader.identifier(Term.self)
        commit = try reader.identifier(LogIndex.self)
        lossStart = try reader.identifier(Timestamp.self)
        lastVersion = try reader.identifier(Timestamp.self)
        isOutdated = try reader.flag("outdated")
        membership = try reader.membership()
        chosen.isWitness = membership.isWitness(chosen.replica)
        copies = []
        let count = try reader.count("copies", itemBytes: 33, atMost: Directory.nodesMax)
        for _ in 0..<count { copies.append(try RecoveryPlan.Copy(from: &reader)) }
        guard term > last.term, commit <= last.index, membership.incoming.contains(chosen) else {
            throw .malformed("a recovery of tablet \(tablet) that does not fit its copy")
        }
    }
}
