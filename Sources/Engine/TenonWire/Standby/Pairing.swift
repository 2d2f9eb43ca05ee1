package import TenonCore

/// A cluster's part in a pair of a primary and its standby (Rule B8).
///
/// The record belongs to the ``AccessRules``, so a fence is as exact as a revocation (Rule P1).
///
///     primary ── yield ──▶ yielding ── follow ──▶ standby ── prepare ──▶ promoting ── open ──▶ primary
///        │ ◀──── resume ──────┘ │                  ▲   ◀────── cancel ───────┘
///        └────── depose ──────▶ deposed ─ follow ──┘
package struct Pairing: Hashable, Sendable {
    package enum Role: UInt8, CaseIterable, Sendable {
        case primary = 1
        /// A switch-over has stopped the writes.
        case yielding
        /// The partner has a higher term, and may lack writes of this cluster.
        case deposed
        case standby
        /// The follower has stopped, and clients may not write yet.
        case promoting

        package var name: String {
            switch self {
            case .primary: "primary"
            case .yielding: "yielding"
            case .deposed: "deposed"
            case .standby: "standby"
            case .promoting: "promoting"
            }
        }
    }

    /// The last promotion of this cluster.
    package struct Takeover: Hashable, Sendable {
        /// The ``Pairing/stamp`` of the yielding partner; zero for a forced promotion.
        package var answers = Timestamp.zero
        /// The version of the partner up to which this cluster has all writes; zero if unknown.
        package var from = Timestamp.zero
        /// The version of this cluster above which its clients write; zero until it is open.
        package var since = Timestamp.zero
        /// The version of the partner after which it has taken no write; zero while unknown.
        package var partnerFencedAt = Timestamp.zero

        package init() {}

        package var isForced: Bool { answers == .zero }
    }

    /// The largest lead of a write's first issue over the time of a node (Rule B10).
    package static let issueLeadMax = TimeSpan.seconds(1)
    /// The largest number of ``gaps``.
    static let gapsMax = 32
    static let termMax: UInt32 = 1 << 27

    package var role: Role
    /// The last term in which this cluster was the primary. One cluster has the odd terms, and the
    /// other the even ones.
    package var term: UInt32
    /// The other cluster; ``ClusterID/none`` after the end of the pair.
    package var partner: ClusterID
    /// The addresses of the partner, for messages and as the default of commands.
    package var partnerEndpoints: String
    /// The highest term that the partner is known to have.
    package var partnerTerm: UInt32
    /// The principal of the follower. It has all rights while the cluster is not the primary.
    package var follower: String
    /// The key for which agents wrap the keys of backups, so that the partner can read them.
    package var recipient: RecoveryRecipient?

    /// The time of the last change of ``role``. A step names the stamp that its sender has seen.
    package var stamp = Timestamp.zero
    /// The version of the rules with the last change of the role or the follower. Each tablet gets
    /// it as its floor (Rule P1).
    package var floor = Timestamp.zero
    /// The epoch of the last change of ``role``.
    package var epoch = Epoch.first
    /// The number of the only follower process that may write (Rule B9).
    package var run: UInt32 = 0
    /// A version above all writes of clients; zero until each tablet has confirmed the fence.
    package var fencedAt = Timestamp.zero
    /// The newest stamp of a yielding partner that no promotion may answer any more.
    package var spent = Timestamp.zero
    package var takeover: Takeover?
    /// The first version after this cluster's last time as the primary.
    package var leftAt = Timestamp.zero
    /// The earlier spans of versions in which the partner was the primary, in ascending order.
    package var gaps: [Range<Timestamp>] = []

    package init(
        _ role: Role, term: UInt32, partner: ClusterID, at partnerEndpoints: String,
        follower: String
    ) {
        self.role = role
        self.term = term
        self.partner = partner
        self.partnerEndpoints = partnerEndpoints
        self.follower = follower
        partnerTerm = role == .primary ? max(term, 1) - 1 : min(term, .max - 1) + 1
    }

    /// Whether the cluster has a partner. Otherwise, the record only keeps the term.
    package var isPaired: Bool { partner != .none }

    /// Whether a credential is the follower's. As for persons, only a certificate counts.
    package func isFollower(_ credential: Credential) -> Bool {
        isPaired && (credential.isInsecure || credential.certifiedName == follower)
    }

    /// The record without the secret part of the key.
    package var withoutSecret: Pairing {
        var copy = self
        copy.recipient?.label = .empty
        return copy
    }

    /// Returns the number that HTTP clients follow. A higher term beats each recovery (Rule C14).
    package func rank(in epoch: Epoch) -> Epoch { Epoch(UInt64(term) << 32 | epoch.rawValue) }

    /// Returns the term in a ``rank(in:)``.
    package static func term(in rank: Epoch) -> UInt32 { UInt32(rank.rawValue >> 32) }
}

extension Pairing.Takeover: WireValue {
    /// Layout: answers 8 · from 8 · since 8 · partner fenced at 8.
    package func encode(to writer: inout ByteWriter) {
        for version in [answers, from, since, partnerFencedAt] { writer.identifier(version) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        answers = try reader.version()
        from = try reader.version()
        since = try reader.version()
        partnerFencedAt = try reader.version()
    }
}

extension Pairing: WireValue {
    /// Layout: role 1 · term 4 · partner 16 · endpoints · partner's term 4 · follower ·
    /// (flag 1, recipient) · stamp 8 · floor 8 · epoch 8 · run 4 · fenced at 8 · spent 8 ·
    /// (flag 1, takeover) · left at 8 · count 4 · (start 8 · end 8)… · later fields.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(role.rawValue)
        writer.uint32(term)
        writer.identifier(partner)
        partnerEndpoints.encode(to: &writer)
        writer.uint32(partnerTerm)
        writer.lengthPrefixed(follower)
        writer.optional(value: recipient)
        writer.identifier(stamp)
        writer.identifier(floor)
        writer.identifier(epoch)
        writer.uint32(run)
        writer.identifier(fencedAt)
        writer.identifier(spent)
        writer.optional(value: takeover)
        writer.identifier(leftAt)
        writer.uint32(UInt32(gaps.count))
        for gap in gaps {
            writer.identifier(gap.lowerBound)
            writer.identifier(gap.upperBound)
        }
        writer.laterFields()
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        role = try reader.choice("role")
        term = try reader.term()
        partner = try reader.identifier(ClusterID.self)
        partnerEndpoints = try String(from: &reader)
        partnerTerm = try reader.term()
        follower = try reader.name()
        recipient = try reader.optionalValue("recipient")
        stamp = try reader.version()
        floor = try reader.version()
        epoch = try reader.identifier(Epoch.self)
        run = try reader.uint32()
        fencedAt = try reader.version()
        spent = try reader.version()
        takeover = try reader.optionalValue("takeover")
        leftAt = try reader.version()
        for _ in 0..<(try reader.count("gaps", itemBytes: 16, atMost: Self.gapsMax)) {
            let (start, end) = (try reader.version(), try reader.version())
            guard start <= end else { throw .malformed("a gap that ends before its start") }
            gaps.append(start..<end)
        }
        try reader.laterFields()
    }
}

extension ByteReader {
    /// Reads a version that leaves room for sums.
    mutating func version() throws(DecodingError) -> Timestamp {
        let version = try identifier(Timestamp.self)
        guard version.rawValue < Limits.numberBound else { throw .malformed("version \(version)") }
        return version
    }

    /// Reads a term whose rank fits into the 18 digits that clients accept.
    mutating func term() throws(DecodingError) -> UInt32 {
        let term = try uint32()
        guard term <= Pairing.termMax else { throw .malformed("term \(term)") }
        return term
    }
}

extension Directory {
    /// The number of addresses that a cluster records of its partner.
    private static let partnerAddressesMax = 9

    /// The ``Pairing/partnerEndpoints`` by which a partner finds this cluster.
    package var endpointsForPartner: String {
        nodes.filter { $0.state != .leaving }.prefix(Self.partnerAddressesMax).map(\.address)
            .joined(separator: ",")
    }
}
