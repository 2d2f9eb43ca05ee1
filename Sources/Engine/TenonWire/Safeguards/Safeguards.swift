package import TenonCore

/// The settings that protect data against its own users: life cycles, signatures and the two-person
/// rule. They are part of the ``AccessRules``, so a change is as exact as a revocation (Rule P1).
package struct Safeguards: Hashable, Sendable, WireValue {
    /// The keyspaces that have a safeguard.
    package var keyspaces: [KeyspaceSafeguards] = []
    /// The principals of whom two must agree to a ``GuardedAction``; empty if the rule is off.
    package var persons: [String] = []
    /// The approvals that no action has used yet, and those of agents.
    package var approvals: [Approval] = []
    /// Whether the two-person rule covers the pruning of backups (Rule H4).
    package var guardsPruning = false
    /// The persons who have neither approved nor got a role since the revocation of their
    /// certificates. The cluster does not see the issue of a new certificate.
    package var revokedPersons: [String] = []

    /// The largest numbers of persons and of unused approvals.
    package static let personsMax = 32
    package static let approvalsMax = 64

    package init() {}

    package var isEmpty: Bool { keyspaces.isEmpty && persons.isEmpty }

    /// The safeguards of a keyspace. - Complexity: O(keyspaces with a safeguard).
    package subscript(id: KeyspaceID) -> KeyspaceSafeguards {
        get { keyspaces.first { $0.keyspace == id } ?? KeyspaceSafeguards(of: id) }
        set {
            keyspaces.removeAll { $0.keyspace == id }
            if newValue != KeyspaceSafeguards(of: id) { keyspaces.append(newValue) }
        }
    }

    /// Returns the part that a client without a duty may see. The names of holds can be secrets.
    func clipped(to visible: [Directory.Keyspace]) -> Safeguards {
        var copy = Safeguards()
        if !persons.isEmpty { copy.persons = ["(hidden)"] }
        for var own in keyspaces where visible.contains(where: { $0.id == own.keyspace }) {
            if !own.holds.isEmpty { own.holds = ["(hidden)"] }
            copy.keyspaces.append(own)
        }
        return copy
    }

    /// Layout: keyspaces · persons · approvals, without the later part.
    package func encode(to writer: inout ByteWriter) {
        writer.list(keyspaces)
        writer.list(persons)
        writer.list(approvals.filter { !$0.action.kind.isInLaterPart })
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspaces = try reader.list("safeguards", atMost: Directory.keyspacesMax)
        persons = try reader.list("persons", atMost: Safeguards.personsMax)
        approvals = try reader.list("approvals", atMost: Safeguards.approvalsMax)
    }
}

/// The later part: the settings that came with cluster version 5, and are stored apart.
extension Safeguards {
    private var laterApprovals: [Approval] {
        approvals.filter(\.action.kind.isInLaterPart)
    }

    var hasLaterPart: Bool {
        guardsPruning || !revokedPersons.isEmpty || !laterApprovals.isEmpty
            || keyspaces.contains {
                $0.guardsRangeDeletions || $0.guardsExports || $0.heldSince != .zero
            }
    }

    /// Layout: pruning 1 · revoked persons · approvals · for each keyspace: range deletions 1,
    /// exports 1, held since 8.
    package func encodeLaterPart(to writer: inout ByteWriter) {
        writer.flag(guardsPruning)
        writer.list(revokedPersons)
        writer.list(laterApprovals)
        for own in keyspaces {
            writer.flag(own.guardsRangeDeletions)
            writer.flag(own.guardsExports)
            writer.identifier(own.heldSince)
        }
    }

    package mutating func readLaterPart(from reader: inout ByteReader) throws(DecodingError) {
        guardsPruning = try reader.flag("pruning")
        revokedPersons = try reader.list("persons", atMost: Safeguards.personsMax)
        let later: [Approval] = try reader.list("approvals", atMost: Safeguards.approvalsMax)
        approvals += later
        for place in keyspaces.indices {
            keyspaces[place].guardsRangeDeletions = try reader.flag("range deletions")
            keyspaces[place].guardsExports = try reader.flag("exports")
            keyspaces[place].heldSince = try reader.identifier(Timestamp.self)
        }
    }
}

/// The safeguards of one keyspace.
package struct KeyspaceSafeguards: Hashable, Sendable, WireValue {
    package var keyspace: KeyspaceID
    /// The lifetime of each new value whose write names none.
    package var defaultLifetime: TimeSpan?
    /// The names of the legal holds. Each hold is released on its own (Rule H1).
    package var holds: [String] = []
    /// Whether each write needs the signature of its client (Rule H3).
    package var requiresSignatures = false
    /// The version since which the keyspace has always had a hold; zero if unknown.
    package var heldSince = Timestamp.zero
    /// Whether the two-person rule covers deletions of ranges, and reads of ranges (Rule H4).
    package var guardsRangeDeletions = false
    package var guardsExports = false

    /// The largest number of holds on a keyspace.
    package static let holdsMax = 64

    package init(of keyspace: KeyspaceID) { self.keyspace = keyspace }

    /// The terms for the keyspace's commands.
    package var terms: LifeCycleTerms {
        LifeCycleTerms(defaultLifetime: defaultLifetime, isHeld: !holds.isEmpty)
    }

    /// Refuses the end of the keyspace, which has this name, while it is under a legal hold.
    package func requireNoHold(on name: String) throws(Refusal) {
        guard let hold = holds.first else { return }
        throw Refusal(
            .denied, "\(name) is under the legal hold \(hold): see `tenon keyspace release`")
    }

    /// Layout: keyspace 4 · (flag 1, default lifetime 8) · holds · signatures 1.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(keyspace)
        writer.optional(lifetime: defaultLifetime)
        writer.list(holds)
        writer.flag(requiresSignatures)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspace = try reader.identifier(KeyspaceID.self)
        defaultLifetime = try reader.flag("lifetime") ? reader.lifetime() : nil
        holds = try reader.list("holds", atMost: KeyspaceSafeguards.holdsMax)
        requiresSignatures = try reader.flag("signatures")
    }
}

extension ByteWriter {
    /// Layout: flag 1 · milliseconds 8 if flagged.
    mutating func optional(lifetime: TimeSpan?) {
        flag(lifetime != nil)
        if let lifetime { uint64(UInt64(lifetime.wholeMilliseconds)) }
    }
}
