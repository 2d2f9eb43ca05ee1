import TenonClient
import TenonCore
import TenonDispatch
import TenonWire

/// Compares records with the values that their keys have, in bounded memory.
struct StoredRecords: Sendable {
    typealias Record = ImportBatch.Record

    /// The value that the key of a record has.
    enum Match { case absent, equal, other }

    /// The number of reads at a time. A bounded read asks only one tablet at a time.
    private static let lanes = 8
    /// The fewest keys that are worth a lane.
    private static let laneKeysMin = 64

    private let keyspace: Keyspace
    private let isSame: @Sendable (Bytes, Bytes) -> Bool

    init(in keyspace: Keyspace, isSame: @escaping @Sendable (Bytes, Bytes) -> Bool) {
        self.isSame = isSame
        self.keyspace = keyspace.with(
            CallContext(session: nil, trace: .none, readBytesMax: Limits.valueBytesMax))
    }

    /// Returns the result for each record.
    func matches(of records: [Record]) async throws(TenonError) -> [Match] {
        // In the order of keys, each lane has only its share of the tablets.
        let order = records.indices.sorted { records[$0].key < records[$1].key }
        let share = max(Self.laneKeysMin, (order.count + Self.lanes - 1) / Self.lanes)
        let parts = stride(from: 0, to: order.count, by: share).map { first in
            order[first...].prefix(share).map { records[$0] }
        }
        let found: [[Match]]
        do {
            found = try await parts.map(width: Self.lanes) { try await read($0) }
        } catch {
            throw error as? TenonError ?? TenonError(.cancelled, .notApplied, "\(error)")
        }
        var matches = [Match](repeating: .absent, count: records.count)
        for (place, match) in zip(order, found.joined()) { matches[place] = match }
        return matches
    }

    /// Reads all keys at once, or fewer at a time if their values are too large.
    private func read(_ records: [Record]) async throws(TenonError) -> [Match] {
        var matches: [Match] = []
        var count = records.count
        while matches.count < records.count {
            let next = records.dropFirst(matches.count).prefix(count)
            do throws(TenonError) {
                let answers = try await keyspace.readEach(next.map(\.key))
                matches += zip(next, answers).map { record, answer in
                    answer.value.map { isSame($0.bytes, record.value) ? .equal : .other } ?? .absent
                }
            } catch  where error.kind == .tooLarge && next.count > 1 {
                count = next.count / 2
            }
        }
        return matches
    }
}
