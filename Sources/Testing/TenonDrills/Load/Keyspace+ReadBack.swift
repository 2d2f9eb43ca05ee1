package import TenonChecker
package import TenonClient
import TenonCore

/// Reads of the stored data after a round, for the comparison with the acknowledged writes.
extension Keyspace {
    /// The most keys in each call, and the most bytes of their values if these are known.
    private static let keysOfReadMax = 500
    private static let bytesOfReadMax = 1 << 20
    private static let readBackTimeout = Duration.seconds(30)

    /// Returns the current value of each key; nil for a key without a value.
    ///
    /// - Parameter valueBytes: the length of the longest expected value.
    package func contents(of keys: [Bytes], valueBytes: Int = 0) async throws(TenonError)
        -> [Bytes: StoredValue?]
    {
        let count = min(Keyspace.keysOfReadMax, 1 + Keyspace.bytesOfReadMax / max(1, valueBytes))
        var contents: [Bytes: StoredValue?] = [:]
        for start in stride(from: 0, to: keys.count, by: count) {
            let part = Array(keys[start..<min(start + count, keys.count)])
            let values = try await readEach(part, timeout: Keyspace.readBackTimeout).map(\.value)
            for (key, value) in zip(part, values) { contents[key] = .some(value) }
        }
        return contents
    }

    /// Reads the keys of a history, and returns its acknowledged writes that are lost.
    ///
    /// - Parameter history: all writes of these keys, with their values.
    package func lostWrites(in history: [HistoryOperation]) async throws -> [HistoryOperation] {
        let contents = try await contents(
            of: Set(history.compactMap(\.key)).sorted(),
            valueBytes: history.compactMap(\.writtenValue?.count).max() ?? 0)
        return history.lostWrites(given: contents)
    }
}

/// The comparison of a history with data of which a part may not be served.
package struct PartialReadBack: Sendable {
    /// The lost writes among the keys that were read.
    package private(set) var lost = 0
    /// The acknowledged writes whose keys were not read.
    package private(set) var unread = 0
    /// The error of each tablet that did not serve all its keys.
    package private(set) var errors: [String] = []

    /// The keys of one call. A failed call leaves so many unread, and large values fit into it.
    private static let keysOfRead = 16

    /// Reads all tablets at once, each until its first error, which costs a whole timeout.
    ///
    /// - Parameters:
    ///   - borders: the first key of each tablet.
    ///   - read: returns the contents of keys.
    package init(
        of history: [HistoryOperation], borders: [Bytes],
        read: @escaping @Sendable ([Bytes]) async throws -> [Bytes: StoredValue?]
    ) async {
        let tablets = Dictionary(grouping: Set(history.compactMap(\.key)).sorted()) { key in
            borders.count { $0 <= key }
        }
        let results = await withTaskGroup(of: Reading.self) { group in
            for keys in tablets.values { group.addTask { await Self.read(keys, with: read) } }
            return await group.reduce(into: [Reading]()) { $0.append($1) }
        }
        var contents: [Bytes: StoredValue?] = [:]
        for result in results { contents.merge(result.contents) { first, _ in first } }
        func isRead(_ write: HistoryOperation) -> Bool {
            write.key.map(contents.keys.contains) == true
        }
        lost = history.filter(isRead).lostWrites(given: contents).count
        unread = history.count { $0.isWrite && $0.result == .ok && !isRead($0) }
        errors = results.compactMap(\.error).sorted()
    }

    private typealias Reading = (contents: [Bytes: StoredValue?], error: String?)

    private static func read(
        _ keys: [Bytes], with read: ([Bytes]) async throws -> [Bytes: StoredValue?]
    ) async -> Reading {
        var contents: [Bytes: StoredValue?] = [:]
        for start in stride(from: 0, to: keys.count, by: keysOfRead) {
            do {
                let part = try await read(Array(keys[start...].prefix(keysOfRead)))
                contents.merge(part) { first, _ in first }
            } catch {
                return (contents, "\(error)")
            }
        }
        return (contents, nil)
    }
}

extension [HistoryOperation] {
    /// Returns the acknowledged writes that `contents` lacks. A value counts as missing if its
    /// version belongs to another value, or if no write of its key has it.
    func lostWrites(given contents: [Bytes: StoredValue?]) -> [HistoryOperation] {
        let writes = Dictionary(grouping: filter(\.isWrite), by: \.key)
        return DrillMeasures.lostWrites(in: self) { key in
            guard let found = contents[key] ?? nil, let all = writes[key] else { return nil }
            let atVersion = all.filter { $0.version == found.version }
            let causes = atVersion.isEmpty ? all : atVersion
            return causes.contains { $0.writtenValue == found.bytes } ? found : nil
        }
    }
}

extension HistoryOperation {
    fileprivate var writtenValue: Bytes? {
        switch action {
        case .put(_, let value), .compareAndSet(_, let value, _): value
        default: nil
        }
    }
}
