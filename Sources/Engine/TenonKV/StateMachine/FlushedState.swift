internal import TenonCore
internal import TenonStore

/// The payload of a tablet's flush record (Rule L5):
///
///     format 2 · flags 2 · tablet 8 · last version 8 · history floor 8 · session floor 8
///     · log digest 8 · configuration length 4 · configuration (opaque here)
///     · generation 8 · lower · (flag 1, upper) · (flag 1, last split) · rules floor 8 if flagged
///     · state of merges if flagged · forgotten commits if flagged
///
/// Format 1 ends after the configuration. A tablet with such a record has the key range with which
/// it was created.
struct FlushedState {
    /// The fields that a split changes.
    struct Extent {
        var bounds: KeyInterval
        var generation: Generation
        var lastSplit: CommittedSplit?
    }

    var tablet: TabletID
    var lastVersion: Timestamp
    var historyFloor: Timestamp
    var sessionFloor: Timestamp
    var rulesFloor = Timestamp.zero
    var merge = MergeState()
    /// Whether the replica knows that each expiry has its ``LifetimeRow`` (Rule S12).
    var isAdopted = false
    /// Nil below cluster version 7.
    var forgotten: ForgottenCommits?
    var logDigest: Digest
    /// The Raft group's membership. The state machine does not interpret these bytes.
    var configuration: Bytes
    /// Nil in format 1.
    var extent: Extent?

    private static let format: UInt16 = 2
    /// The flag of a record with a rules floor above 0.
    private static let rulesFloorFlag: UInt16 = 1
    /// The flag of a tablet that has taken part in a merge, which needs cluster version 4.
    private static let mergeFlag: UInt16 = 0x100
    /// The flag for ``isAdopted``, which needs cluster version 5.
    private static let adoptedFlag: UInt16 = 0x200
    /// The flag of a record with ``forgotten``.
    private static let forgottenFlag: UInt16 = 0x800
    private static let knownFlags = rulesFloorFlag | mergeFlag | adoptedFlag | forgottenFlag

    func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 96 + configuration.count)
        writer.uint16(extent == nil ? 1 : FlushedState.format)
        writer.uint16(
            (rulesFloor > .zero ? FlushedState.rulesFloorFlag : 0)
                | (merge.isUsed ? FlushedState.mergeFlag : 0)
                | (isAdopted ? FlushedState.adoptedFlag : 0)
                | (forgotten != nil ? FlushedState.forgottenFlag : 0))
        writer.identifier(tablet)
        writer.identifier(lastVersion)
        writer.identifier(historyFloor)
        writer.identifier(sessionFloor)
        writer.uint64(logDigest.value)
        writer.lengthPrefixed(configuration)
        extent?.encode(to: &writer)
        if rulesFloor > .zero { writer.identifier(rulesFloor) }
        if merge.isUsed { merge.encode(to: &writer) }
        forgotten?.encode(to: &writer)
        return Bytes(writer.take())
    }

    init(_ state: StateMachine, configuration: Bytes) {
        tablet = state.tablet
        lastVersion = state.lastVersion
        historyFloor = state.historyFloor
        sessionFloor = state.sessionFloor
        rulesFloor = state.rulesFloor
        merge = state.merge
        isAdopted = state.expiries.isAdopted(under: state.rules)
        forgotten = state.transactions.forgottenToStore(under: state.logic)
        logDigest = state.logDigest
        self.configuration = configuration
        extent = Extent(
            bounds: state.bounds, generation: state.generation, lastSplit: state.lastSplit)
    }

    init(_ payload: Bytes) throws(DecodingError) {
        var reader = ByteReader(payload)
        let format = try reader.uint16()
        guard format == 1 || format == FlushedState.format else {
            throw .unknownKind(field: "flush record format", value: UInt64(format))
        }
        let flags = try reader.uint16()
        guard flags & ~FlushedState.knownFlags == 0 else {
            throw .malformed("flags of a flush record")
        }
        isAdopted = flags & FlushedState.adoptedFlag != 0
        tablet = try reader.identifier(TabletID.self)
        lastVersion = try reader.identifier(Timestamp.self)
        historyFloor = try reader.identifier(Timestamp.self)
        sessionFloor = try reader.identifier(Timestamp.self)
        logDigest = Digest(value: try reader.uint64())
        guard lastVersion.rawValue < Limits.numberBound, historyFloor <= lastVersion else {
            throw .malformed("version \(lastVersion) and history floor \(historyFloor)")
        }
        configuration = try reader.lengthPrefixedBytes(
            "configuration", atMost: FlushRecord.payloadBytesMax)
        if format == FlushedState.format { extent = try Extent(from: &reader) }
        if flags & FlushedState.rulesFloorFlag != 0 {
            rulesFloor = try reader.identifier(Timestamp.self)
        }
        if flags & FlushedState.mergeFlag != 0 { merge = try MergeState(from: &reader) }
        if flags & FlushedState.forgottenFlag != 0 {
            forgotten = try ForgottenCommits(from: &reader)
        }
        try reader.finish()
    }
}

extension FlushedState.Extent {
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(generation)
        writer.lengthPrefixed(bounds.lower)
        writer.flag(bounds.upper != nil)
        if let upper = bounds.upper { writer.lengthPrefixed(upper) }
        writer.flag(lastSplit != nil)
        lastSplit?.encode(to: &writer)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        generation = try reader.identifier(Generation.self)
        guard generation.rawValue < Limits.numberBound else {
            throw .malformed("generation \(generation) of a tablet")
        }
        let lower = try reader.lengthPrefixedBytes("lower", atMost: Limits.keyBytesMax)
        let upper =
            try reader.flag("upper")
            ? try reader.lengthPrefixedBytes("upper", atMost: Limits.keyBytesMax) : nil
        bounds = KeyInterval(lower: lower.compacted(), upper: upper?.compacted())
        guard !bounds.isEmpty else { throw .malformed("a tablet without keys") }
        lastSplit = try reader.flag("split") ? try CommittedSplit(from: &reader) : nil
    }
}
