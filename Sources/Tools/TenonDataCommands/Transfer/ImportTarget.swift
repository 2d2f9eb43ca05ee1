import TenonClient
import TenonCore

/// The keyspace of an import, and the rule for the values that it already has.
struct ImportTarget: Sendable {
    typealias Record = ImportBatch.Record

    /// The treatment of a key that has a value.
    enum Rule {
        /// Another value is an error. An equal value stays with its TTL, so an import can be repeated.
        case refuse
        case keep
        case replace
    }

    /// The result of writing some records.
    struct Ended: Sendable {
        /// The number of records that are certainly stored.
        var written = 0
        /// The number of keys that keep their value.
        var kept = 0
        /// The lines with errors. If an error does not concern a single record, the line is the
        /// first in the batch.
        var failures: [(line: Int, error: TenonError)] = []
    }

    /// The most attempts to write a batch whose keys other clients keep changing.
    private static let attemptsMax = 10

    let rule: Rule
    let pace = BulkPace()
    /// The cluster's time at the start of the import.
    let start: WallTime
    private let startedAt = ContinuousClock.now
    private let keyspace: Keyspace
    let table: ImportTable?
    private let stored: StoredRecords

    init(_ keyspace: Keyspace, table: ImportTable? = nil, rule: Rule, clusterTime: WallTime) {
        self.keyspace = keyspace
        self.table = table
        stored = StoredRecords(in: keyspace) {
            table == nil ? $0 == $1 : ImportTable.isSame($0, $1)
        }
        self.rule = rule
        start = clusterTime
    }

    /// The cluster's time.
    private var now: WallTime {
        let passed = (ContinuousClock.now - startedAt) / .milliseconds(1)
        return WallTime(milliseconds: start.milliseconds + UInt64(passed))
    }

    /// Throws an error if the rule refuses one of the records.
    func check(_ records: [Record]) async throws(TenonError) {
        guard rule == .refuse, !records.isEmpty else { return }
        for (record, match) in zip(records, try await stored.matches(of: records))
        where match == .other {
            throw refusal(of: record).inLine(record.line)
        }
    }

    /// Writes a batch. If a record is invalid or too large, writes each record separately.
    func put(_ records: [Record]) async -> Ended {
        var ended = Ended()
        var rest = records
        do throws(TenonError) {
            try await write(&rest, &ended)
        } catch  where error.isOfARecord && rest.count > 1 {
            // Separate writes show which record caused the error.
            for record in rest {
                let single = await put([record])
                ended.written += single.written
                ended.kept += single.kept
                ended.failures += single.failures
                guard single.failures.allSatisfy(\.error.isOfARecord) else { break }
            }
        } catch {
            ended.failures.append(((rest.first ?? records[0]).line, error))
        }
        return ended
    }

    /// Writes the records, and removes each one whose result is in `ended`.
    private func write(_ rest: inout [Record], _ ended: inout Ended) async throws(TenonError) {
        if let table { return try await write(&rest, to: table, &ended) }
        guard rule != .replace else {
            try await keyspace.putMany(rest.pairs, lifetimes: rest.lifetimes(at: now), pace: pace)
            ended.written += exchange(&rest, with: []).count
            return
        }
        for _ in 0..<Self.attemptsMax {
            let versions = try await keyspace.putMany(
                rest.pairs, if: rest.map { _ in .absent }, lifetimes: rest.lifetimes(at: now),
                pace: pace)
            ended.written += versions.count { $0 != nil }
            rest = zip(rest, versions).filter { $1 == nil }.map(\.0)
            guard !rest.isEmpty else { return }
            let found = Array(zip(rest, try await stored.matches(of: rest)))
            if rule == .refuse, let (record, _) = found.first(where: { $1 == .other }) {
                return ended.failures.append((record.line, refusal(of: record)))
            }
            // The other keys have lost their values since the write.
            rest = found.filter { $1 == .absent }.map(\.0)
            if rule == .keep {
                ended.kept += found.count - rest.count
            } else {
                ended.written += found.count - rest.count
            }
            guard !rest.isEmpty else { return }
        }
        throw TenonError(.conflict, .notApplied, "other clients keep changing the keys")
    }

    /// Writes records like ``write(_:_:)``. Fewer records share a transaction after an error, which
    /// can come from one record, or from the number of their tablets.
    private func write(_ rest: inout [Record], to table: ImportTable, _ ended: inout Ended)
        async throws(TenonError)
    {
        var count = ImportTable.recordsPerCommit
        while !rest.isEmpty {
            let next = rest.prefix(count)
            do throws(TenonError) {
                let before = try await table.write(next, to: keyspace, replaces: rule == .replace)
                for (record, value) in zip(next, before) { self.count(record, over: value, &ended) }
                count = min(count + 1, ImportTable.recordsPerCommit)
            } catch  where error.isOfARecord && next.count > 1 {
                count = next.count / 2
                continue
            } catch  where error.isOfARecord {
                ended.failures.append((rest[0].line, error))
            }
            rest.removeFirst(next.count)
        }
    }

    /// Counts the record of a table, whose key had `value`.
    private func count(_ record: Record, over value: StoredValue?, _ ended: inout Ended) {
        switch (rule, value) {
        case (.keep, .some): ended.kept += 1
        case (.refuse, let value?) where !ImportTable.isSame(value.bytes, record.value):
            ended.failures.append((record.line, refusal(of: record)))
        default: ended.written += 1
        }
    }

    private func refusal(of record: Record) -> TenonError {
        let key = table.flatMap { _ in try? TupleKey(bytes: record.key).description }
        return TenonError(
            .denied, .notApplied,
            "the key \(key ?? "\(record.key)") already has another value: --replace overwrites such values, "
                + "and --if-absent keeps them")
    }
}

extension [ImportBatch.Record] {
    fileprivate var pairs: [(key: Bytes, value: Bytes)] { map { ($0.key, $0.value) } }

    /// Returns the rest of each lifetime, by the index of its record.
    fileprivate func lifetimes(at now: WallTime) -> [Int: TimeSpan] {
        var lifetimes: [Int: TimeSpan] = [:]
        for (place, record) in enumerated() {
            if let lifetime = record.lifetime(at: now) { lifetimes[place] = lifetime }
        }
        return lifetimes
    }
}

extension TenonError {
    /// Whether the error concerns only this record, so that other records can succeed.
    var isOfARecord: Bool { [.tooLarge, .invalid, .notUnique].contains(kind) }

    /// The same error, with the line of its record.
    func inLine(_ line: Int) -> TenonError {
        TenonError(kind, outcome, "line \(line): \(message)", retryAfter: retryAfter)
    }
}
