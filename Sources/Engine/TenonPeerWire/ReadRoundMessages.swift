package import TenonCore

/// A node's question whether its leaders still lead, for the reads of many tablets (Rule C2).
package struct ReadRound: Hashable, Sendable {
    /// A group whose leader has reads.
    package struct Group: Hashable, Sendable {
        package var tablet: TabletID
        /// The follower's replica on the receiving node (Rule I3).
        package var receiver: ReplicaID
        /// The leader's term.
        package var term: Term
        /// Whether the follower must refuse unless it gives a promise (Rule C3).
        package var wantsPromise: Bool

        package init(tablet: TabletID, receiver: ReplicaID, term: Term, wantsPromise: Bool = false)
        {
            self.tablet = tablet
            self.receiver = receiver
            self.term = term
            self.wantsPromise = wantsPromise
        }
    }

    /// The largest number of groups in a round.
    package static let groupsMax = 4_096

    /// The sender's boot.
    package var boot: BootNumber
    package var epoch: Epoch
    /// Rises with each round of the boot.
    package var number: UInt64
    package var groups: [Group]

    package init(boot: BootNumber, epoch: Epoch, number: UInt64, groups: [Group]) {
        self.boot = boot
        self.epoch = epoch
        self.number = number
        self.groups = groups
    }
}

/// The answer to a ``ReadRound``. It confirms all groups of the round except ``refused``.
package struct ReadRoundAnswer: Hashable, Sendable {
    /// The boot and the number in the round.
    package var boot: BootNumber
    package var number: UInt64
    /// The tablets whose replica is missing, is in another term, or cannot promise.
    package var refused: [TabletID]

    package init(boot: BootNumber, number: UInt64, refused: [TabletID]) {
        self.boot = boot
        self.number = number
        self.refused = refused
    }
}

extension ReadRound {
    /// The kinds of the message. The second one needs cluster version 7.
    static let (plainKind, leaseKind): (UInt8, UInt8) = (50, 52)

    /// Layout: kind 1 · boot 8 · epoch 8 · number 8 · count 4 · groups (tablet 8 · receiver 8 ·
    /// term 8 · wants a promise 1, only in ``leaseKind``).
    func encode(to writer: inout ByteWriter) {
        let hasLeases = groups.contains(where: \.wantsPromise)
        writer.uint8(hasLeases ? Self.leaseKind : Self.plainKind)
        writer.identifier(boot)
        writer.identifier(epoch)
        writer.uint64(number)
        writer.uint32(UInt32(groups.count))
        for group in groups {
            writer.identifier(group.tablet)
            writer.identifier(group.receiver)
            writer.identifier(group.term)
            if hasLeases { writer.flag(group.wantsPromise) }
        }
    }

    init(kind: UInt8, from reader: inout ByteReader) throws(DecodingError) {
        boot = try reader.identifier(BootNumber.self)
        epoch = try reader.identifier(Epoch.self)
        number = try reader.uint64()
        let count = try reader.count("groups", itemBytes: 24, atMost: Self.groupsMax)
        groups = []
        groups.reserveCapacity(count)
        for _ in 0..<count {
            let tablet = try reader.identifier(TabletID.self)
            let receiver = try reader.identifier(ReplicaID.self)
            let term = try reader.identifier(Term.self)
            let wantsPromise = kind == Self.leaseKind ? try reader.flag("promise") : false
            groups.append(
                Group(tablet: tablet, receiver: receiver, term: term, wantsPromise: wantsPromise))
        }
    }
}

extension ReadRoundAnswer {
    /// Layout: boot 8 · number 8 · count 4 · tablets 8 each.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(boot)
        writer.uint64(number)
        writer.uint32(UInt32(refused.count))
        for tablet in refused { writer.identifier(tablet) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        boot = try reader.identifier(BootNumber.self)
        number = try reader.uint64()
        refused = []
        for _ in 0..<(try reader.count("tablets", itemBytes: 8, atMost: ReadRound.groupsMax)) {
            refused.append(try reader.identifier(TabletID.self))
        }
    }
}
