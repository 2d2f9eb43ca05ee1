package import TenonCore

/// The fields that all requests share (Rule F).
///
/// Layout (60 bytes):
///
///     epoch 8 · milliseconds until the deadline 4 · trace 28 · keyspace 4 · tablet 8 ·
///     generation 8
@usableFromInline package struct RequestHeader: Hashable, Sendable {
    package var epoch: Epoch
    /// The time that the client still waits, counted from the moment when the node reads the
    /// request.
    package var timeoutMilliseconds: UInt32
    package var trace = TraceContext.none
    package var keyspace: KeyspaceID
    package var tablet: TabletID
    package var generation: Generation

    /// The size of an encoded header, in bytes.
    @inlinable package static var byteCount: Int { 60 }

    package init(
        epoch: Epoch, timeoutMilliseconds: UInt32, keyspace: KeyspaceID = .default,
        tablet: TabletID, generation: Generation
    ) {
        self.epoch = epoch
        self.timeoutMilliseconds = timeoutMilliseconds
        self.keyspace = keyspace
        self.tablet = tablet
        self.generation = generation
    }

    package func encode(to writer: inout ByteWriter) {
        writer.identifier(epoch)
        writer.uint32(timeoutMilliseconds)
        trace.encode(to: &writer)
        writer.identifier(keyspace)
        writer.identifier(tablet)
        writer.identifier(generation)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        epoch = try reader.identifier(Epoch.self)
        timeoutMilliseconds = try reader.uint32()
        trace = try TraceContext(from: &reader)
        keyspace = try reader.identifier(KeyspaceID.self)
        tablet = try reader.identifier(TabletID.self)
        generation = try reader.identifier(Generation.self)
    }
}

/// The operation that a request asks for.
package enum RequestBody: Hashable, Sendable {
    /// Executes an encoded ``Command``. The leader copies the bytes unchanged into the log entry.
    case write(command: Bytes)
    /// Reads the value of a key, at the newest version or at `at`.
    case get(key: Bytes, at: Timestamp?, staleness: Staleness = .none)
    /// Reads the newest value of a key with its remaining lifetime, as a ``LifetimeAnswer``.
    case lifetime(key: Bytes, staleness: Staleness = .none)
    /// Reads the values of several keys at the same version.
    case getMany(keys: [Bytes], at: Timestamp?, staleness: Staleness = .none)
    /// Reads a page of a scan. Indirect, because a scan request is three times as large as the
    /// others.
    indirect case scan(ScanRequest)
    /// Reads a ``CutAnswer``.
    indirect case cut(CutRequest)
    /// Reads the next changes of a key range.
    indirect case watch(WatchRequest)
    /// Reads a ``BackupPage``.
    indirect case backup(BackupRequest)
    /// Reads the ``NodeActivity`` of the receiving node.
    case activity
    /// Reads the directory, which any node returns.
    case describe
    /// Reads the ``NodeStatus`` of the receiving node.
    case status
    /// Hands the leadership of the header's tablet to a node.
    case transferLeadership(to: NodeID)
    /// Lets every replica compute its content digest at one version (Rule S5). A `status` request
    /// returns the digests.
    case contentDigest
    /// Lets the receiving node purge all tables of a keyspace (Rule S13). A `status` request
    /// shows the progress.
    case compact(KeyspaceID)
    /// Changes the cluster. Only the leader of the directory accepts this request. The answer is
    /// the outcome of the transaction, or ``Answer/done`` if nothing had to change.
    indirect case direct(DirectoryOrder)
    /// Injects a fault into the receiving node. A node without `--enable-fault-injection` refuses
    /// the request as `denied`.
    indirect case injectFault(FaultOrder)
    /// Ends all injected faults of the receiving node.
    case clearFaults

    /// Accepts the time that the clocks show after a step (Rule S2). An operator sends the request
    /// to one node, and the other nodes learn the time from that node.
    case acceptClock
    /// Reads an ``AccessReport``. Only the leader of the directory accepts this request.
    case accessReport
    /// Reads the keys of backups. Only the leader of the directory accepts this request.
    case keys(KeyRequest)
    /// Reads or changes the certificates of the receiving node, or asks about the audit log.
    indirect case security(SecurityRequest)
    /// Reads the observations of the receiving node.
    case monitor(MonitorRequest)

    /// Whether the server carries out an encoded request, and not the node: faults,
    /// observations, and requests that need cryptography. Reads only the kind of the request.
    package static func isForServer(_ request: Bytes) -> Bool {
        guard request.count > RequestHeader.byteCount else { return false }
        let kind = request[RequestHeader.byteCount]
        return kind == injectFaultKind || kind == clearFaultsKind || kind == securityKind
            || kind == monitorKind
    }

    fileprivate static let injectFaultKind: UInt8 = 20
    fileprivate static let clearFaultsKind: UInt8 = 21
    fileprivate static let securityKind: UInt8 = 41
    fileprivate static let monitorKind: UInt8 = 50
}

extension RequestBody {
    /// The largest accepted age of the data that a read returns.
    package var staleness: Staleness {
        switch self {
        case .get(_, _, let staleness), .getMany(_, _, let staleness): staleness
        case .lifetime(_, let staleness): staleness
        case .scan(let scan): scan.staleness
        case .cut(let cut): cut.staleness
        case .watch(let watch): watch.staleness
        case .backup(let backup): backup.subject == .present ? .none : .any
        default: .none
        }
    }

    /// Whether the request can be sent with ``TraceContext/dryRun``.
    package var hasDryRun: Bool {
        switch self {
        case .direct, .transferLeadership, .compact, .acceptClock: true
        default: false
        }
    }

    /// The cluster version that must be in force for this request (Rule U1).
    package var clusterVersion: ClusterVersion {
        switch self {
        case .cut, .activity, .direct(.beginUndo), .direct(.standby): .safeDefaults
        case .direct(.access(.safeguard(.approve(let action, _)))),
            .direct(.access(.safeguard(.withdraw(let action)))):
            action.kind == .undo || action.kind == .promote ? .safeDefaults : .first
        case .watch(let watch): watch.asksForPartners ? .safeDefaults : .first
        case .direct(.backup(.begin(let record))), .direct(.backup(.progress(let record))):
            record.check == nil ? .first : .safeDefaults
        default: .first
        }
    }
}

/// A request for a page of a scan, in key order.
package struct ScanRequest: Hashable, Sendable {
    package var from: Bytes
    /// The exclusive end of the scan; nil for the end of all keys. The range can extend beyond the
    /// tablet.
    package var to: Bytes?
    /// The largest number of keys in the page. With 0, the client asks the tablet to keep the
    /// history at ``at`` (Rule S4). The page then has at most one key, which the client ignores.
    package var limit: Int
    package var isReversed: Bool
    package var at: Timestamp?
    package var staleness: Staleness
    /// The token of the previous page; nil for the first page.
    package var page: Bytes?
    /// Whether the tablet keeps the page's version readable for the next page (Rule S4). With
    /// a limit of 0, false ends the connection's holds of ``at``.
    package var holdsHistory = true

    package static let pageTokenBytesMax = Limits.keyBytesMax + 64

    package init(
        from: Bytes, to: Bytes?, limit: Int, isReversed: Bool = false, at: Timestamp? = nil,
        staleness: Staleness = .none, page: Bytes? = nil
    ) {
        self.from = from
        self.to = to
        self.limit = limit
        self.isReversed = isReversed
        self.at = at
        self.staleness = staleness
        self.page = page
    }
}

/// A request. Layout: header · kind 1 · body.
package struct Request: Hashable, Sendable {
    package var header: RequestHeader
    package var body: RequestBody

    package init(header: RequestHeader, body: RequestBody) {
        self.header = header
        self.body = body
    }

    /// Appends a request to write `command`, without a separate buffer for the command.
    package static func encode(
        write command: Command, header: RequestHeader, to writer: inout ByteWriter
    ) {
        header.encode(to: &writer)
        writer.uint8(Request.writeKind)
        command.encode(to: &writer)
    }

    private static let writeKind: UInt8 = 1
    /// Stands before the kind of a dry run. A node without dry runs would ignore the header's mark,
    /// but refuses this byte.
    private static let dryRunKind: UInt8 = 18

    /// Whether the node only checks the request.
    package var isDryRun: Bool { header.trace == .dryRun && body.hasDryRun }

    /// Whether an encoded request is a write with tagged fields. Reads only two bytes.
    package static func mayBeSigned(_ request: Bytes) -> Bool {
        Command.hasTaggedFields(request, at: RequestHeader.byteCount + 1)
            && request[RequestHeader.byteCount] == writeKind
    }

    package func encode(to writer: inout ByteWriter) {
        header.encode(to: &writer)
        if isDryRun { writer.uint8(Request.dryRunKind) }
        switch body {
        case .write(let command):
            writer.uint8(Request.writeKind)
            writer.raw(command)
        case .get(let key, let at, let staleness):
            writer.uint8(2)
            writer.optional(at)
            staleness.encode(to: &writer)
            writer.lengthPrefixed(key)
        case .lifetime(let key, let staleness):
            writer.uint8(15)
            staleness.encode(to: &writer)
            writer.lengthPrefixed(key)
        case .getMany(let keys, let at, let staleness):
            writer.uint8(3)
            writer.optional(at)
            staleness.encode(to: &writer)
            writer.uint32(UInt32(keys.count))
            for key in keys { writer.lengthPrefixed(key) }
        case .scan(let scan):
            writer.uint8(4)
            scan.encode(to: &writer)
        case .watch(let watch):
            writer.uint8(11)
            watch.encode(to: &writer)
        case .backup(let backup):
            writer.uint8(12)
            backup.encode(to: &writer)
        case .cut(let cut):
            writer.uint8(16)
            cut.encode(to: &writer)
        case .activity: writer.uint8(17)
        case .describe: writer.uint8(5)
        case .status: writer.uint8(6)
        case .transferLeadership(let node):
            writer.uint8(7)
            writer.identifier(node)
        case .contentDigest: writer.uint8(8)
        case .compact(let keyspace):
            writer.uint8(13)
            writer.identifier(keyspace)
        case .direct(let order):
            writer.uint8(10)
            order.encode(to: &writer)
        case .injectFault(let order):
            writer.uint8(RequestBody.injectFaultKind)
            order.encode(to: &writer)
        case .clearFaults: writer.uint8(RequestBody.clearFaultsKind)
        case .acceptClock: writer.uint8(30)
        case .accessReport: writer.uint8(40)
        case .keys(let request): writer.raw([45, request.rawValue] as [UInt8])
        case .security(let request):
            writer.uint8(RequestBody.securityKind)
            request.encode(to: &writer)
        case .monitor(let request):
            writer.uint8(RequestBody.monitorKind)
            writer.uint8(request.rawValue)
        }
    }

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        header = try RequestHeader(from: &reader)
        let first = try reader.uint8()
        let kind = first == Request.dryRunKind ? try reader.uint8() : first
        switch kind {
        case Request.writeKind: self.body = .write(command: reader.rest())
        case 2:
            let at = try reader.optionalTimestamp()
            let staleness = try Staleness(from: &reader)
            self.body = .get(key: try reader.key(), at: at, staleness: staleness)
        case 3:
            let at = try reader.optionalTimestamp()
            let staleness = try Staleness(from: &reader)
            let count = try reader.count("keys", itemBytes: 4, atMost: Limits.getManyKeysMax)
            var keys: [Bytes] = []
            keys.reserveCapacity(count)
            for _ in 0..<count { keys.append(try reader.key()) }
            self.body = .getMany(keys: keys, at: at, staleness: staleness)
        case 4: self.body = .scan(try ScanRequest(from: &reader))
        case 5: self.body = .describe
        case 6: self.body = .status
        case 7: self.body = .transferLeadership(to: try reader.identifier(NodeID.self))
        case 8: self.body = .contentDigest
        case 10: self.body = .direct(try DirectoryOrder(from: &reader))
        case 11: self.body = .watch(try WatchRequest(from: &reader))
        case 12: self.body = .backup(try BackupRequest(from: &reader))
        case 13: self.body = .compact(try reader.identifier(KeyspaceID.self))
        case 15:
            let staleness = try Staleness(from: &reader)
            self.body = .lifetime(key: try reader.key(), staleness: staleness)
        case 16: self.body = .cut(try CutRequest(from: &reader))
        case 17: self.body = .activity
        case RequestBody.injectFaultKind:
            self.body = .injectFault(try FaultOrder(from: &reader))
        case RequestBody.clearFaultsKind: self.body = .clearFaults
        case 30: self.body = .acceptClock
        case 40: self.body = .accessReport
        case 45: self.body = .keys(try reader.choice("key request"))
        case RequestBody.securityKind: self.body = .security(try SecurityRequest(from: &reader))
        case RequestBody.monitorKind: self.body = .monitor(try reader.choice("observation"))
        default: throw .unknownKind(field: "request", value: UInt64(kind))
        }
        guard first != Request.dryRunKind || isDryRun else {
            throw .malformed("the request has no dry run")
        }
        try reader.finish()
    }
}

extension ScanRequest {
    /// Layout: flags 1 · version (flag 1, 8) · staleness · limit 4 · from · (flag 1, to) ·
    /// (flag 1, page). The flag 1 reverses the scan, and the flag 2 waives the history.
    func encode(to writer: inout ByteWriter) {
        writer.uint8((isReversed ? 1 : 0) | (holdsHistory ? 0 : 2))
        writer.optional(at)
        staleness.encode(to: &writer)
        writer.uint32(UInt32(limit))
        writer.lengthPrefixed(from)
        writer.optional(to)
        writer.optional(page)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let flags = try reader.uint8()
        guard flags < 4 else { throw .unknownKind(field: "scan flags", value: UInt64(flags)) }
        (isReversed, holdsHistory) = (flags & 1 != 0, flags & 2 == 0)
        at = try reader.optionalTimestamp()
        staleness = try Staleness(from: &reader)
        limit = Int(try reader.uint32())
        guard limit <= Limits.scanItemsMax else {
            throw .tooLong(field: "limit", count: limit, bound: Limits.scanItemsMax)
        }
        from = try reader.key()
        to = try reader.flag("to") ? reader.key() : nil
        page = try reader.optionalPage()
    }
}

extension ByteWriter {
    /// Layout: flag 1 · timestamp 8 if flagged.
    mutating func optional(_ timestamp: Timestamp?) {
        flag(timestamp != nil)
        if let timestamp { identifier(timestamp) }
    }

    /// Layout: flag 1 · length 4 and bytes if flagged.
    mutating func optional(_ value: Bytes?) {
        flag(value != nil)
        if let value { lengthPrefixed(value) }
    }
}

extension ByteReader {
    mutating func optionalTimestamp() throws(DecodingError) -> Timestamp? {
        try flag("version") ? identifier(Timestamp.self) : nil
    }

    mutating func optionalPage() throws(DecodingError) -> Bytes? {
        try flag("page") ? lengthPrefixedBytes("page", atMost: ScanRequest.pageTokenBytesMax) : nil
    }
}
