package import TenonClient
package import TenonCore
package import TenonSecurity
import TenonWire

/// Finds the signed write of a value in the audit log. The client needs the role `auditor`.
package struct ProofSearch {
    /// A write that has signed the value.
    private struct Match {
        var record: AuditLog.Stored
        var place: Int
        var salt: Bytes
        /// The version of the write, or of its tablet's vote.
        var version: UInt64
    }

    /// The distance from a version within which its vote and most of its records lie.
    private static let window = TimeSpan.seconds(60)
    /// The bounds for the later records of a proof: their number, and the size of each in bytes.
    private static let laterRecordsMax = 8
    private static let laterRecordBytesMax = 256 << 10

    private let client: TenonClient
    private let keyspace: String
    private let key: Bytes
    private let value: StoredValue
    private var log: AuditLog { AuditLog(client) }

    package init(for value: StoredValue, of key: Bytes, in keyspace: String, _ client: TenonClient)
    {
        (self.client, self.keyspace, self.value) = (client, keyspace, value)
        // The client of an append has signed the key without its version.
        let isAppended = AppendedKey.version(of: key) == value.version
        self.key = isAppended ? AppendedKey(completedAs: key)?.template ?? key : key
    }

    /// Returns the proof; nil if the log has no signed put of the value.
    ///
    /// - Parameter progress: receives the number of the record that the search has reached.
    package func run(as auditor: Credentials, progress: (UInt64) -> Void) async throws
        -> WriteProof?
    {
        let end = try await log.head().number + 1
        let guess = try await firstRecentRecord(below: end)
        var found = try await search(guess..<end, progress)
        // A record that has waited for the log has an old time, which can mislead the guess.
        if found == nil { found = try await search(1..<guess, progress) }
        guard let match = found else { return nil }
        let later = try await log.records(
            from: match.record.number + 1, limit: Self.laterRecordsMax
        )
        .prefix { $0.bytes.count <= Self.laterRecordBytesMax }
        var lines = ([match.record] + later).map { AuditExport.line(of: $0.bytes) }
        lines.append(
            try AuditExport.lastLine(
                first: match.record.number, head: (later.last ?? match.record).head, as: auditor))
        return WriteProof(
            keyspace: keyspace, key: key, value: value.bytes, salt: match.salt, event: match.place,
            chain: lines.map { String(decoding: $0.dropLast(), as: UTF8.self) })
    }

    /// Bisects the log for the first record within the window.
    private func firstRecentRecord(below end: UInt64) async throws -> UInt64 {
        var (low, high): (UInt64, UInt64) = (1, end)
        while low < high {
            let middle = low + (high - low) / 2
            guard let stored = try await log.records(from: middle, limit: 1).first else { break }
            let time = try AuditRecord(stored: stored.bytes, number: stored.number).time
            if time.later(by: Self.window) < value.version.wallTime {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    /// Returns the write with the value's version, or else the last vote before this version.
    private func search(_ numbers: Range<UInt64>, _ progress: (UInt64) -> Void) async throws
        -> Match?
    {
        let digest = try await client.auditDigest(of: key)
        var (next, best): (UInt64, Match?) = (numbers.lowerBound, nil)
        while next < numbers.upperBound, case let page = try await log.records(from: next),
            !page.isEmpty
        {
            progress(next)
            for stored in page {
                let record = try AuditRecord(stored: stored.bytes, number: stored.number)
                for (place, event) in record.events.enumerated()
                where fitsVersion(event) && event.number > best?.version ?? 0
                    && event.keys.contains(digest)
                {
                    guard let salt = try await salt(in: record.events.evidence(at: place)) else {
                        continue
                    }
                    best = Match(record: stored, place: place, salt: salt, version: event.number)
                }
                let isPast = record.time > value.version.wallTime.later(by: Self.window)
                if let best, isPast || best.version == value.version.rawValue { return best }
                next = stored.number + 1
            }
        }
        return best
    }

    private func fitsVersion(_ event: AuditEvent) -> Bool {
        let oldest = event.outcome == .done ? value.version : value.version.earlier(by: Self.window)
        return event.isWriteOrVote && (oldest...value.version).contains(Timestamp(event.number))
    }

    /// Returns the salt of the put that has written the value; nil if the evidence has no such put.
    private func salt(in evidence: WriteEvidence?) async throws -> Bytes? {
        guard let evidence, let statement = try? WriteStatement(decoding: evidence.statement),
            statement.keyspace == keyspace
        else { return nil }
        let mask = try await client.auditDigest(
            of: WriteStatement.maskLabel(ofPut: key, value.bytes, signature: evidence.signature))
        for (digest, put) in zip(statement.puts, evidence.puts) where !put.isSkipped {
            let salt = WriteStatement.toggle(put.maskedSalt, mask: mask)
            if digest == WriteStatement.digest(ofPut: key, value.bytes, salt: salt) { return salt }
        }
        return nil
    }
}
