package import TenonCore

/// The settings of a keyspace that an operator gives. Nil means that the operator did not give the
/// setting.
package struct KeyspaceSettings: Hashable, Sendable {
    package var replicas: Int?
    package var retention: TimeSpan?
    package var survive: FailureLevel?
    package var homes: [PlacementPolicy.Home]?
    package var failover: [String]?
    package var reads: PlacementPolicy.ReadMode?
    package var acknowledgement: AcknowledgementRule?
    /// The accepted age of local reads. Zero removes this setting from the keyspace.
    package var localReadsWithin: TimeSpan?
    /// The size of a tablet above which the directory splits the tablet, in bytes. 0 disables these
    /// splits.
    package var splitAboveBytes: UInt64?
    /// The options that change.
    package var options = KeyspaceOptions()

    package init(
        replicas: Int? = nil, retention: TimeSpan? = nil, survive: FailureLevel? = nil,
        homes: [PlacementPolicy.Home]? = nil, failover: [String]? = nil,
        reads: PlacementPolicy.ReadMode? = nil, acknowledgement: AcknowledgementRule? = nil,
        localReadsWithin: TimeSpan? = nil, splitAboveBytes: UInt64? = nil
    ) {
        self.replicas = replicas
        self.retention = retention
        self.survive = survive
        self.homes = homes
        self.failover = failover
        self.reads = reads
        self.acknowledgement = acknowledgement
        self.localReadsWithin = localReadsWithin
        self.splitAboveBytes = splitAboveBytes
    }

    /// Returns `policy` with the given settings in place of the old values.
    package func applied(to policy: PlacementPolicy) -> PlacementPolicy {
        PlacementPolicy(
            survive: survive ?? policy.survive, homes: homes ?? policy.homes,
            failover: failover ?? policy.failover, reads: reads ?? policy.reads,
            acknowledgement: acknowledgement ?? policy.acknowledgement,
            localReadsWithin: localReadsWithin.map { $0 == .zero ? nil : $0 }
                ?? policy.localReadsWithin)
    }

    /// Layout:
    ///
    ///     given settings 2 · replicas 1 · retention in nanoseconds 8 · split above 8 · policy ·
    ///     options if given
    ///
    /// The first field has a bit for each given setting:
    ///
    ///     0 replicas · 1 retention · 2 survive · 3 homes · 4 failover · 5 reads ·
    ///     6 acknowledgement · 7 local reads · 8 split above · 9 options
    ///
    /// Settings that are not given are encoded as zero or as their default.
    package func encode(to writer: inout ByteWriter) {
        let said = [
            replicas != nil, retention != nil, survive != nil, homes != nil, failover != nil,
            reads != nil, acknowledgement != nil, localReadsWithin != nil,
            splitAboveBytes != nil, !options.isEmpty,
        ]
        writer.uint16(said.reversed().reduce(0) { $0 << 1 | ($1 ? 1 : 0) })
        writer.uint8(UInt8(clamping: replicas ?? 0))
        writer.uint64((retention ?? .zero).nanoseconds)
        writer.uint64(splitAboveBytes ?? 0)
        applied(to: PlacementPolicy()).encode(to: &writer)
        if !options.isEmpty { options.encode(to: &writer) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let said = try reader.uint16()
        guard said < 1 << 10 else {
            throw .unknownKind(field: "settings of a keyspace", value: UInt64(said))
        }
        let replicas = Int(try reader.uint8())
        let retention = TimeSpan(nanoseconds: try reader.uint64())
        let splitAbove = try reader.uint64()
        let policy = try PlacementPolicy(from: &reader)
        func ifSaid<Value: Equatable>(
            _ bit: UInt16, _ value: Value, else unsaid: Value
        ) throws(DecodingError) -> Value? {
            if said & bit != 0 { return value }
            guard value == unsaid else { throw .malformed("a setting that is not said") }
            return nil
        }
        let plain = PlacementPolicy()
        self.init(
            replicas: try ifSaid(1, replicas, else: 0),
            retention: try ifSaid(2, retention, else: .zero),
            survive: try ifSaid(4, policy.survive, else: plain.survive),
            homes: try ifSaid(8, policy.homes, else: plain.homes),
            failover: try ifSaid(16, policy.failover, else: plain.failover),
            reads: try ifSaid(32, policy.reads, else: plain.reads),
            acknowledgement: try ifSaid(64, policy.acknowledgement, else: plain.acknowledgement),
            localReadsWithin: try ifSaid(128, policy.localReadsWithin ?? .zero, else: .zero),
            splitAboveBytes: try ifSaid(256, splitAbove, else: 0))
        if said & 512 != 0 { options = try KeyspaceOptions(announcedIn: &reader) }
    }
}
