package import TenonCore

/// A request that took long, with the time of each phase. The record contains no key and no value.
package struct SlowOperation: Hashable, Sendable {
    /// The parts of a request's time on the node.
    package struct Phases: Hashable, Sendable {
        /// The wait for the store, for a new leader, or for the client to read other answers.
        package var waiting = TimeSpan.zero
        /// The time to load blocks from the disk.
        package var fetching = TimeSpan.zero
        /// The time until a majority had a write on disk, or had confirmed a read.
        package var replicating = TimeSpan.zero
        /// The part of ``replicating`` until the leader's own log had the write on disk.
        package var syncing = TimeSpan.zero
        /// The wait for earlier entries to be applied.
        package var applying = TimeSpan.zero

        package init() {}
    }

    /// The number of records that a node keeps.
    package static let keptMax = 1_024

    /// The time of the answer.
    package var time: WallTime
    package var kind: RequestKind
    package var keyspace: String
    package var tablet: TabletID
    /// A salted digest of the first key; 0 if unknown. Equal keys of a keyspace have equal digests.
    package var keyDigest: UInt64 = 0
    package var duration: TimeSpan
    package var phases = Phases()
    /// The reason of a refusal; nil if the request was served.
    package var refusal: Refusal.Reason?
    package var trace = TraceContext.none
    /// The sender; empty if the record has arrived without it.
    package var client = RequestSource()

    package init(
        _ kind: RequestKind, keyspace: String, tablet: TabletID, duration: TimeSpan,
        at time: WallTime
    ) {
        self.time = time
        self.kind = kind
        self.keyspace = keyspace
        self.tablet = tablet
        self.duration = duration
    }
}

extension SlowOperation: WireValue {
    /// Layout: kind 1 · keyspace · tablet 8 · duration 8 · time 8 · key digest 8 · five phases of 8
    /// · refusal 1 (0 for none) · trace.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(kind.rawValue)
        keyspace.encode(to: &writer)
        writer.identifier(tablet)
        writer.uint64(duration.nanoseconds)
        writer.time(time)
        writer.uint64(keyDigest)
        for phase in Phases.all { writer.uint64(phases[keyPath: phase.span].nanoseconds) }
        writer.uint8(refusal?.rawValue ?? 0)
        trace.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            try reader.choice("operation"), keyspace: try String(from: &reader),
            tablet: try TabletID(from: &reader),
            duration: TimeSpan(nanoseconds: try reader.uint64()), at: try reader.time())
        keyDigest = try reader.uint64()
        for phase in Phases.all {
            phases[keyPath: phase.span] = TimeSpan(nanoseconds: try reader.uint64())
        }
        refusal = Refusal.Reason(rawValue: try reader.uint8())
        trace = try TraceContext(from: &reader)
    }
}

extension SlowOperation {
    /// Layout: operation · client.
    package struct WithClient: WireValue, Sendable {
        package var operation: SlowOperation

        package init(_ operation: SlowOperation) { self.operation = operation }

        package func encode(to writer: inout ByteWriter) {
            operation.encode(to: &writer)
            operation.client.encode(to: &writer)
        }

        package init(from reader: inout ByteReader) throws(DecodingError) {
            operation = try SlowOperation(from: &reader)
            operation.client = try RequestSource(from: &reader)
        }
    }
}

extension SlowOperation.Phases {
    /// The phases with their names, in the order of a write.
    package static var all: [(name: String, span: WritableKeyPath<Self, TimeSpan>)] {
        [
            ("waiting", \.waiting), ("fetching", \.fetching), ("replicating", \.replicating),
            ("syncing", \.syncing), ("applying", \.applying),
        ]
    }
}
