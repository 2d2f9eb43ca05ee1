internal import TenonCore

/// The sessions of a source, which the receiver joins with its own (Rule M4).
struct SessionCopy: Hashable, Sendable {
    struct Client: Hashable, Sendable {
        var id: ClientID
        var mark: SequenceNumber
        var latestIssue: Timestamp
        var writes: [Write] = []
    }

    struct Write: Hashable, Sendable {
        var sequence: SequenceNumber
        var firstIssue: Timestamp
        var version: Timestamp
        var outcome: Outcome
    }

    /// The largest size, with 128 bytes for each client and write. A single turn joins them.
    private static let bytesMax = 2 << 20

    var floor: Timestamp
    var clients: [Client] = []

    /// Whether the copy of `table` is within its bound.
    static func fits(_ table: SessionTable) -> Bool {
        table.recordBytes + table.clientCount * SessionTable.recordOverheadBytes <= bytesMax
    }

    init(_ table: SessionTable) {
        floor = table.floor
        clients = table.clients.filter(\.isLiving).map { client in
            let writes = client.living.map {
                Write(
                    sequence: $0.sequence, firstIssue: $0.firstIssue, version: $0.version,
                    outcome: $0.outcome)
            }
            return Client(
                id: client.id, mark: client.mark, latestIssue: client.latestIssue, writes: writes)
        }
    }

    /// Layout: floor 8 · count 4 · (client 16 · mark 8 · latest issue 8 · count 4 · writes)…
    /// A write is sequence 8 · first issue 8 · version 8 · outcome.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(floor)
        writer.uint32(UInt32(clients.count))
        for client in clients {
            writer.identifier(client.id)
            writer.identifier(client.mark)
            writer.identifier(client.latestIssue)
            writer.uint32(UInt32(client.writes.count))
            for write in client.writes {
                writer.identifier(write.sequence)
                writer.identifier(write.firstIssue)
                writer.identifier(write.version)
                write.outcome.encode(to: &writer)
            }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let start = reader.remaining
        floor = try reader.identifier(Timestamp.self)
        for _ in 0..<(try reader.count("clients", itemBytes: 36)) {
            var client = Client(
                id: try reader.identifier(ClientID.self),
                mark: try reader.identifier(SequenceNumber.self),
                latestIssue: try reader.identifier(Timestamp.self))
            for _ in 0..<(try reader.count("writes", itemBytes: 25)) {
                client.writes.append(
                    Write(
                        sequence: try reader.identifier(SequenceNumber.self),
                        firstIssue: try reader.identifier(Timestamp.self),
                        version: try reader.identifier(Timestamp.self),
                        outcome: try Outcome(from: &reader)))
            }
            guard client.writes.allSatisfy({ $0.firstIssue <= client.latestIssue }),
                client.latestIssue.rawValue < Limits.numberBound,
                start - reader.remaining <= SessionCopy.bytesMax
            else { throw .malformed("sessions of client \(client.id)") }
            clients.append(client)
        }
    }
}

extension Outcome {
    /// Returns the outcome of a write that both tablets of a merge know.
    ///
    /// The outcomes differ only if the write had a part in each tablet. A no vote is final for all
    /// participants. If the parts together are too large, the tablet no longer knows the outcome.
    func joined(with other: Outcome) -> Outcome {
        if isPlanted(.mergeKeepsOwnOutcome) { return self }
        switch (self, other) {
        case (.rangesDeleted(let version, let own), .rangesDeleted(let otherVersion, let theirs)):
            let ranges = (own + theirs).merged()
            return ranges.count <= Limits.transactionRangesMax
                ? .rangesDeleted(version: max(version, otherVersion), ranges) : .sessionExpired
        case (.rangesDeleted, _): return other
        case (.voted(let own), .voted(let theirs)) where !own.isWhole && !theirs.isWhole:
            let vote = own.joined(with: theirs)
            return vote.isWithinBounds ? .voted(vote) : .sessionExpired
        case (.voted(let own), _): return own.isWhole ? self : other
        default: return self
        }
    }
}
