package import TenonChecker
package import TenonClient
import TenonCore

/// Reads of the stored data after a round, for the comparison with the acknowledged writes.
extension Keyspace {
    /// The number of keys in each call.
    private static let keysOfReadMax = 500
    private static let readBackTimeout = Duration.seconds(30)

    /// Returns the current value of each key; nil for a key without a value.
    package func contents(of keys: [Bytes]) async throws(TenonError) -> [Bytes: StoredValue?] {
        var contents: [Bytes: StoredValue?] = [:]
        for start in stride(from: 0, to: keys.count, by: Keyspace.keysOfReadMax) {
            let part = Array(keys[start..<min(start + Keyspace.keysOfReadMax, keys.count)])
            let values = try await readEach(part, timeout: Keyspace.readBackTimeout).map(\.value)
            for (key, value) in zip(part, values) { contents[key] = .some(value) }
        }
        return contents
    }

    /// Reads the keys of a history, and returns its acknowledged writes that are lost.
    package func lostWrites(in history: [HistoryOperation]) async throws -> [HistoryOperation] {
        let contents = try await contents(of: Set(history.compactMap(\.key)).sorted())
        return DrillMeasures.lostWrites(in: history) { contents[$0] ?? nil }
    }
}
