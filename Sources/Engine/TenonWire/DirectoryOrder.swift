package import TenonCore

/// A change of the cluster that an operator or a joining node requests from the directory's leader.
/// The leader executes each order as one transaction on tablet 1, so the change happens completely
/// or not at all.
package enum DirectoryOrder: Hashable, Sendable {
    /// Adds a node, which gets a number that no node had before. If the answer is lost, the node
    /// can repeat the order: the same folder with the same name gets the same number again. The
    /// replicas of a witness store no data (Rule C7).
    case join(
        name: String, address: String, locality: String, folder: FolderID, isWitness: Bool = false)
    /// Moves leadership off the node. The node keeps its replicas.
    case drain(node: String)
    /// Ends a drain, or cancels a removal that is not complete.
    case undrain(node: String)
    /// Moves the node's replicas to other nodes, then deletes the node's record. The voters go to
    /// `replacement` where possible.
    case remove(node: String, replacement: String?)
    /// Drains, undrains or removes all nodes of a site.
    case site(SiteOrder)
    /// Creates a keyspace. Settings that are not given have their defaults.
    case createKeyspace(name: String, KeyspaceSettings)
    /// Changes a keyspace. Settings that are not given stay unchanged.
    case alterKeyspace(name: String, KeyspaceSettings)
    /// Removes a keyspace and its tablets.
    case dropKeyspace(name: String)
    /// Changes the settings of re-replication.
    case repair(RepairOrder)
    /// Moves a tablet's replica from one node to another.
    case moveReplica(TabletID, from: String, to: String)
    /// Splits a tablet. The new tablet begins at the key.
    case splitTablet(TabletID, at: Bytes)
    /// Merges a tablet into the tablet before it.
    case mergeTablet(TabletID)
    /// Gives up a tablet that a recovery could not continue, so that its keys can be used again.
    case abandonTablet(TabletID)
    /// Changes the access rules.
    case access(AccessOrder)
    /// Replaces the last result of a drill. Only the audit log keeps the digests of its report.
    case recordDrill(DrillRecord, report: ReportDigests? = nil)
    /// Replaces the last result of `tenon verify`.
    case recordVerification(VerificationRecord)
    /// Changes the plan for encryption at rest.
    case key(KeyOrder)
    /// Requires the next cluster version of all members. The order cannot be undone (Rule U1).
    case raiseLogic(to: ClusterVersion)
    /// Changes the record of a backup.
    case backup(BackupOrder)
    /// Announces an undo. The order changes nothing, but is audited and guarded.
    case beginUndo(UndoNotice)
    /// Changes the cluster's part in a pair.
    indirect case standby(StandbyOrder)
    /// Carries out a drain, a removal or a move, even if a keyspace then survives less (Rule R6).
    indirect case forced(DirectoryOrder)

    /// The kinds of the orders that an operator can force.
    private static let forcibleKinds: [UInt8] = [2, 4, 7, 25]

    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        func nest(_ kind: UInt8, _ encode: (inout ByteWriter) -> Void) {
            writer.uint8(kind)
            encode(&writer)
        }
        switch self {
        case .join(let name, let address, let locality, let folder, let isWitness):
            writer.uint8(1)
            writer.lengthPrefixed(name)
            writer.lengthPrefixed(address)
            writer.lengthPrefixed(locality)
            writer.identifier(folder)
            writer.flag(isWitness)
        case .drain(let node):
            writer.uint8(2)
            writer.lengthPrefixed(node)
        case .undrain(let node):
            writer.uint8(3)
            writer.lengthPrefixed(node)
        case .remove(let node, let replacement):
            writer.uint8(4)
            writer.lengthPrefixed(node)
            writer.lengthPrefixed(replacement ?? "")
        case .site(let order): nest(25, order.encode)
        case .createKeyspace(let name, let settings):
            writer.uint8(5)
            writer.lengthPrefixed(name)
            settings.encode(to: &writer)
        case .alterKeyspace(let name, let settings):
            writer.uint8(8)
            writer.lengthPrefixed(name)
            settings.encode(to: &writer)
        case .dropKeyspace(let name):
            writer.uint8(6)
            writer.lengthPrefixed(name)
        case .repair(let order): nest(20, order.encode)
        case .moveReplica(let tablet, let from, let to):
            writer.uint8(7)
            writer.identifier(tablet)
            writer.lengthPrefixed(from)
            writer.lengthPrefixed(to)
        case .splitTablet(let tablet, let key):
            writer.uint8(40)
            writer.identifier(tablet)
            writer.lengthPrefixed(key)
        case .mergeTablet(let tablet):
            writer.uint8(42)
            writer.identifier(tablet)
        case .abandonTablet(let tablet):
            writer.uint8(41)
            writer.identifier(tablet)
        case .access(let order): nest(50, order.encode)
        case .recordDrill(let record, let report):
            writer.uint8(report == nil ? 60 : 61)
            record.encode(to: &writer)
            report?.encode(to: &writer)
        case .recordVerification(let record):
            writer.uint8(62)
            record.encode(to: &writer)
        case .key(let order): nest(95, order.encode)
        case .raiseLogic(let version):
            writer.uint8(70)
            writer.identifier(version)
        case .backup(let order): nest(80, order.encode)
        case .beginUndo(let notice): nest(81, notice.encode)
        case .standby(let order): nest(82, order.encode)
        case .forced(let order): nest(26, order.encode)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        guard kind == 26 else {
            self = try Self(kind: kind, from: &reader)
            return
        }
        let inner = try reader.uint8()
        guard Self.forcibleKinds.contains(inner) else {
            throw .unknownKind(field: "forced order", value: UInt64(inner))
        }
        self = .forced(try Self(kind: inner, from: &reader))
    }

    private init(kind: UInt8, from reader: inout ByteReader) throws(DecodingError) {
        switch kind {
        case 1:
            self = .join(
                name: try reader.name(),
                address: try reader.lengthPrefixedText("address", atMost: Limits.addressBytesMax),
                locality: try reader.lengthPrefixedText(
                    "locality", atMost: Limits.localityBytesMax),
                folder: try reader.identifier(FolderID.self),
                isWitness: try reader.flag("witness"))
        case 2: self = .drain(node: try reader.name())
        case 3: self = .undrain(node: try reader.name())
        case 4:
            let node = try reader.name()
            let replacement = try reader.name()
            self = .remove(node: node, replacement: replacement.isEmpty ? nil : replacement)
        case 5:
            self = .createKeyspace(
                name: try reader.name(), try KeyspaceSettings(from: &reader))
        case 8:
            self = .alterKeyspace(
                name: try reader.name(), try KeyspaceSettings(from: &reader))
        case 6: self = .dropKeyspace(name: try reader.name())
        case 7:
            let tablet = try reader.identifier(TabletID.self)
            self = .moveReplica(tablet, from: try reader.name(), to: try reader.name())
        case 20: self = .repair(try RepairOrder(from: &reader))
        case 25: self = .site(try SiteOrder(from: &reader))
        case 40:
            let tablet = try reader.identifier(TabletID.self)
            self = .splitTablet(tablet, at: try reader.key())
        case 41: self = .abandonTablet(try reader.identifier(TabletID.self))
        case 42: self = .mergeTablet(try reader.identifier(TabletID.self))
        case 50: self = .access(try AccessOrder(from: &reader))
        case 60: self = .recordDrill(try DrillRecord(from: &reader))
        case 61:
            let record = try DrillRecord(from: &reader)
            self = .recordDrill(record, report: try ReportDigests(from: &reader))
        case 62: self = .recordVerification(try VerificationRecord(from: &reader))
        case 70: self = .raiseLogic(to: try reader.identifier(ClusterVersion.self))
        case 80: self = .backup(try BackupOrder(from: &reader))
        case 81: self = .beginUndo(try UndoNotice(from: &reader))
        case 82: self = .standby(try StandbyOrder(from: &reader))
        case 95: self = .key(try KeyOrder(from: &reader))
        default: throw .unknownKind(field: "directory order", value: UInt64(kind))
        }
    }
}
