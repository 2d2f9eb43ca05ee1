package import TenonCore

/// The records of the directory: nodes, keyspaces and tablets. Tablet 1 stores them as values (see
/// ``DirectoryKey``). Each copy of the directory contains the same records.
extension Directory {
    /// The state of a node in the cluster.
    package enum NodeState: UInt8, Hashable, Sendable {
        /// The node holds replicas and may lead tablets.
        case serving = 0
        /// The node holds replicas, but leads no tablet.
        case draining = 1
        /// The node's replicas move to other nodes. Afterwards, the directory deletes the node's
        /// record.
        case leaving = 2

        /// The name that commands print.
        package var name: String {
            switch self {
            case .serving: "serving"
            case .draining: "draining"
            case .leaving: "leaving"
            }
        }
    }

    /// The record of a node.
    package struct Node: Hashable, Sendable {
        package var id: NodeID
        package var name: String
        /// `HOST:PORT`, with an IPv6 host in brackets.
        package var address: String
        /// The node's addresses in further networks.
        package var otherAddresses: [String] = []
        /// The text of the node's ``Locality``; empty if the operator gave none.
        package var locality: String
        package var state: NodeState
        /// The data folder with which the node joined; zero for a founder of the cluster.
        package var folder: FolderID
        /// The node that should get the voters of this leaving node; 0 lets the planner choose. The
        /// planner always chooses the nodes for learners. See also ``yieldsMajority``.
        package var replacement: NodeID
        /// Whether the node is a witness, whose replicas store no data (Rule C7). This never
        /// changes.
        package var isWitness: Bool

        package init(
            id: NodeID, name: String, address: String, locality: String,
            state: NodeState = .serving, folder: FolderID = FolderID(high: 0, low: 0),
            replacement: NodeID = NodeID(0), isWitness: Bool = false
        ) {
            self.id = id
            self.name = name
            self.address = address
            self.locality = locality
            self.state = state
            self.folder = folder
            self.replacement = replacement
            self.isWitness = isWitness
        }

        /// All addresses, beginning with ``address``; empty for a node that was replaced.
        package var addresses: [String] { address.isEmpty ? [] : [address] + otherAddresses }

        /// The bit of the encoded state that announces ``otherAddresses``.
        private static let addressesBit: UInt8 = 1 << 6
        /// The bit of the encoded state that marks a witness.
        private static let witnessBit: UInt8 = 1 << 7

        /// Layout:
        ///
        ///     id 4 · state 1 (bit 7 witness, bit 6 addresses) · folder 16 · replacement 4 ·
        ///     name · address · locality · (other addresses)
        package func encode(to writer: inout ByteWriter) {
            writer.identifier(id)
            let addressesBit = otherAddresses.isEmpty ? 0 : Node.addressesBit
            writer.uint8(state.rawValue | (isWitness ? Node.witnessBit : 0) | addressesBit)
            writer.identifier(folder)
            writer.identifier(replacement)
            writer.lengthPrefixed(name)
            writer.lengthPrefixed(address)
            writer.lengthPrefixed(locality)
            if !otherAddresses.isEmpty { writer.list(otherAddresses) }
        }

        package init(from reader: inout ByteReader) throws(DecodingError) {
            id = try reader.identifier(NodeID.self)
            let byte = try reader.uint8()
            isWitness = byte & Node.witnessBit != 0
            guard let state = NodeState(rawValue: byte & ~(Node.witnessBit | Node.addressesBit))
            else {
                throw .unknownKind(field: "state of a node", value: UInt64(byte))
            }
            self.state = state
            folder = try reader.identifier(FolderID.self)
            replacement = try reader.identifier(NodeID.self)
            name = try reader.lengthPrefixedText("name", atMost: Limits.nameBytesMax)
            address = try reader.lengthPrefixedText("address", atMost: Limits.addressBytesMax)
            locality = try reader.lengthPrefixedText("locality", atMost: Limits.localityBytesMax)
            guard byte & Node.addressesBit != 0 else { return }
            otherAddresses = try reader.list("addresses", atMost: Limits.addressesMax - 1)
        }
    }

    /// The record of a keyspace.
    package struct Keyspace: Hashable, Sendable {
        package var id: KeyspaceID
        package var name: String
        /// The number of voters that each tablet should have. With fewer nodes, tablets have fewer
        /// voters.
        package var replicas: Int
        /// The distance of the history floor behind the current time (Rule S4). Zero means the
        /// setting of each node.
        package var retention: TimeSpan
        /// Whether the keyspace was dropped. The directory deletes the record after all tablets are
        /// removed.
        package var isDropped: Bool
        package var policy: PlacementPolicy
        /// The size of a tablet above which the directory splits the tablet, in bytes. 0 disables
        /// these splits. See also ``splitAboveAutomatic``.
        package var splitAboveBytes: UInt64
        package var options = KeyspaceOptions()

        /// The default of ``splitAboveBytes`` before ``ClusterVersion/safeDefaults``. Nodes can
        /// copy a tablet of this size in seconds to a minute.
        package static let splitAboveDefault: UInt64 = 1 << 30
        /// The value of ``splitAboveBytes`` for `auto`, which new keyspaces get. Smaller tablets
        /// are then split, too, if the disks need it. No size in binary units has this value.
        package static let splitAboveAutomatic: UInt64 = 32_000_000_000
        /// The valid range of ``splitAboveBytes``, besides 0. A tablet smaller than a table block
        /// cannot be split.
        package static let splitAboveBounds: ClosedRange<UInt64> = 1 << 14...1 << 50
        /// The largest number of voters that a keyspace can ask for.
        package static let replicasMax = 7
        /// The default number of voters.
        package static let replicasDefault = 3

        package init(
            id: KeyspaceID, name: String, replicas: Int = Keyspace.replicasDefault,
            retention: TimeSpan = .zero, isDropped: Bool = false,
            policy: PlacementPolicy = PlacementPolicy(),
            splitAboveBytes: UInt64 = Keyspace.splitAboveDefault
        ) {
            self.id = id
            self.name = name
            self.replicas = replicas
            self.retention = retention
            self.isDropped = isDropped
            self.policy = policy
            self.splitAboveBytes = splitAboveBytes
        }

        /// The size up to which no tablet is split for its size, in bytes; 0 for never.
        package var splitBytesMin: UInt64 {
            let isAutomatic = splitAboveBytes == Keyspace.splitAboveAutomatic
            return isAutomatic ? Keyspace.splitAboveDefault : splitAboveBytes
        }

        /// Whether `bytes` is a valid value of ``splitAboveBytes``.
        package static func isSplitBound(_ bytes: UInt64) -> Bool {
            bytes == 0 || splitAboveBounds.contains(bytes)
        }

        /// Layout:
        ///
        ///     id 4 · replicas 1 · retention in nanoseconds 8 · flags 1 (bit 0 dropped, bit 1
        ///     options) · split above 8 · name · policy · options if flagged
        package func encode(to writer: inout ByteWriter) {
            encode(to: &writer, withOptions: !options.isEmpty)
        }

        /// Without its options, the record is readable for clients of all releases.
        func encode(to writer: inout ByteWriter, withOptions: Bool) {
            writer.identifier(id)
            writer.uint8(UInt8(replicas))
            writer.uint64(retention.nanoseconds)
            writer.uint8((isDropped ? 1 : 0) | (withOptions ? 2 : 0))
            writer.uint64(splitAboveBytes)
            writer.lengthPrefixed(name)
            policy.encode(to: &writer)
            if withOptions { options.encode(to: &writer) }
        }

        package init(from reader: inout ByteReader) throws(DecodingError) {
            id = try reader.identifier(KeyspaceID.self)
            replicas = Int(try reader.uint8())
            guard (1...Keyspace.replicasMax).contains(replicas) else {
                throw .tooLong(field: "replicas", count: replicas, bound: Keyspace.replicasMax)
            }
            retention = TimeSpan(nanoseconds: try reader.uint64())
            let flags = try reader.uint8()
            guard flags < 4 else {
                throw .unknownKind(field: "flags of a keyspace", value: UInt64(flags))
            }
            isDropped = flags & 1 != 0
            splitAboveBytes = try reader.uint64()
            guard Keyspace.isSplitBound(splitAboveBytes) else {
                throw .malformed("the size above which tablets are split")
            }
            name = try reader.lengthPrefixedText("keyspace", atMost: Limits.nameBytesMax)
            // Release 0.1 had no audit log, and let users take its name (Rule U2).
            if name == AuditKeys.keyspace, id != .audit { name = "audit-of-release-0-1" }
            policy = try PlacementPolicy(from: &reader)
            if flags & 2 != 0 { options = try KeyspaceOptions(announcedIn: &reader) }
        }
    }
}

extension KeyspaceID {
    /// The keyspace of tablet 1. Only the directory's leader writes to this keyspace.
    package static let directory = KeyspaceID(0)
    /// The keyspace of the audit log. Only nodes write to this keyspace.
    package static let audit = KeyspaceID(.max)

    /// Whether the keyspace belongs to the cluster itself, and not to its users.
    package var isSystem: Bool { self == .directory || self == .audit }
}

/// The record of a tablet: its key range, its members, and its leader as far as the answering node
/// knows.
///
/// The tablet's own log decides the key range and the members, and the directory copies the newest
/// report of a leader (Rule C5). Only the targets and ``nextReplica`` originate in the directory.
package struct TabletDescriptor: Hashable, Sendable {
    package var id: TabletID
    package var keyspace: KeyspaceID
    /// A number that rises with each change of the key range. Clients route requests by this
    /// number.
    package var generation: Generation
    package var lower: Bytes
    /// The exclusive end of the key range; nil for the end of the keyspace.
    package var upper: Bytes?
    /// The node that leads the tablet; 0 if unknown.
    package var leader: NodeID
    /// A number that rises with each change of the members.
    package var configuration: Generation
    /// The voters, sorted by replica number. A joint configuration lists the old and the new
    /// voters.
    package var voters: [Member]
    /// The members without a vote, sorted by replica number.
    package var learners: [Member]
    /// Whether a change of voters is in progress.
    package var isJoint: Bool
    /// The voters that the directory wants; empty if no change is needed.
    package var target: [Member]
    /// The permanent learners that the directory wants: replicas near clients, for stale reads. The
    /// list stays after the tablet has these learners, because the tablet's log does not record
    /// their purpose.
    package var targetLearners: [Member]
    /// The commit condition of ``voters`` (Rule C6). A joint configuration has no sites here.
    package var acknowledgement: Acknowledgement
    /// The commit condition that ``target`` should get.
    package var targetAcknowledgement: Acknowledgement
    /// The lowest number that no replica of the tablet has had (Rule I3).
    package var nextReplica: ReplicaID

    package init(
        id: TabletID, keyspace: KeyspaceID, generation: Generation, lower: Bytes, upper: Bytes?,
        leader: NodeID = NodeID(0), configuration: Generation = .first, voters: [Member] = [],
        learners: [Member] = [], isJoint: Bool = false, target: [Member] = [],
        targetLearners: [Member] = [], acknowledgement: Acknowledgement = .majority,
        targetAcknowledgement: Acknowledgement = .majority, nextReplica: ReplicaID = ReplicaID(1)
    ) {
        self.id = id
        self.keyspace = keyspace
        self.generation = generation
        self.lower = lower
        self.upper = upper
        self.leader = leader
        self.configuration = configuration
        self.voters = voters
        self.learners = learners
        self.isJoint = isJoint
        self.target = target
        self.targetLearners = targetLearners
        self.acknowledgement = acknowledgement
        self.targetAcknowledgement = targetAcknowledgement
        self.nextReplica = nextReplica
    }

    /// The key range.
    package var keys: KeyInterval { KeyInterval(lower: lower, upper: upper) }

    /// Whether this record describes a later state of the tablet than `other`.
    package func isNewer(than other: TabletDescriptor) -> Bool {
        (generation, configuration) > (other.generation, other.configuration)
    }

    /// Layout:
    ///
    ///     id 8 · keyspace 4 · generation 8 · leader 4 · configuration 8 · joint 1 ·
    ///     next replica 8 · voters · learners · target · target learners ·
    ///     acknowledgement · target acknowledgement · lower · (flag 1, upper)
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(id)
        writer.identifier(keyspace)
        writer.identifier(generation)
        writer.identifier(leader)
        writer.identifier(configuration)
        writer.flag(isJoint)
        writer.identifier(nextReplica)
        voters.encode(to: &writer)
        learners.encode(to: &writer)
        target.encode(to: &writer)
        targetLearners.encode(to: &writer)
        acknowledgement.encode(to: &writer)
        targetAcknowledgement.encode(to: &writer)
        writer.lengthPrefixed(lower)
        writer.optional(upper)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        id = try reader.identifier(TabletID.self)
        keyspace = try reader.identifier(KeyspaceID.self)
        generation = try reader.identifier(Generation.self)
        leader = try reader.identifier(NodeID.self)
        configuration = try reader.identifier(Generation.self)
        isJoint = try reader.flag("joint")
        nextReplica = try reader.identifier(ReplicaID.self)
        voters = try [Member](from: &reader)
        learners = try [Member](from: &reader)
        target = try [Member](from: &reader)
        targetLearners = try [Member](from: &reader)
        acknowledgement = try Acknowledgement(from: &reader)
        targetAcknowledgement = try Acknowledgement(from: &reader)
        guard acknowledgement.fits(voters: voters.count),
            targetAcknowledgement.fits(voters: target.count)
        else { throw .malformed("sites that are not those of the voters") }
        lower = try reader.key()
        upper = try reader.flag("upper") ? reader.key() : nil
    }
}
