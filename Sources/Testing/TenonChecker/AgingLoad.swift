package import TenonCore

/// A load whose history grows while its live data keeps the same size. The simulator and
/// `tenon bench` run these loads, and check their reads with this type.
///
/// One writer stores the *records* 0, 1, 2 and so on. Each record retires the record that is
/// ``liveCount`` places older. So the number of written records determines the correct content.
package struct AgingLoad: Sendable {
    /// The way in which a load retires its records.
    package enum Kind: String, CaseIterable, Sendable {
        /// Keys rise, and the oldest keys are deleted one by one.
        case queue
        /// An ended session gets a lifetime, and expires between the active sessions.
        case sessions
        /// A set is replaced part by part: one day by overwriting, the next after range deletions.
        case dailySet = "daily-set"
        /// Keys rise, and a range deletion removes all keys before the window.
        case window
    }

    /// The lifetime of a session that has ended.
    package static let lifetime = TimeSpan.milliseconds(500)
    /// The length of a number in keys and values. Each value begins with its record's number.
    package static let digits = 10
    /// The largest number of records that these digits can count.
    package static let recordsMax = 1 << (4 * digits) - 1

    package let kind: Kind
    /// The number of records that are not retired.
    package let liveCount: Int
    private let prefix: Bytes
    private let valueBytes: Int

    package init(_ kind: Kind, prefix: Bytes, liveCount: Int, valueBytes: Int) {
        precondition(
            liveCount > 0 && valueBytes >= AgingLoad.digits,
            "\(liveCount) records of \(valueBytes) B")
        self.kind = kind
        self.prefix = prefix
        self.liveCount = liveCount
        self.valueBytes = valueBytes
    }

    /// The size of a key and its value, in bytes.
    package var recordBytes: Int { key(of: 0).count + valueBytes }

    // MARK: Writes

    /// Returns the steps of a transaction that writes `records`, and retires their predecessors.
    package func steps(writing records: Range<Int>) -> [Operation] {
        precondition(records.count <= liveCount, "\(records.count) of \(liveCount) records at once")
        let retired =
            live(after: records.lowerBound).lowerBound..<live(after: records.upperBound).lowerBound
        return steps(retiring: retired)
            + records.map { .put(key: key(of: $0), value: value(of: $0), condition: .none) }
    }

    private func steps(retiring records: Range<Int>) -> [Operation] {
        switch kind {
        case .queue: return records.map { .delete(key: key(of: $0), condition: .none) }
        case .sessions:
            return records.map {
                .putExpiring(key: key(of: $0), value: value(of: $0), lifetime: AgingLoad.lifetime)
            }
        case .dailySet:
            let slots = records.filter { $0 / liveCount % 2 == 1 }.map { $0 % liveCount }
            guard let first = slots.first, let last = slots.last else { return [] }
            return [.deleteRange(from: key([first]), to: key([last + 1]))]
        case .window:
            return records.isEmpty
                ? [] : [.deleteRange(from: prefix, to: key(of: records.upperBound))]
        }
    }

    private func key(of record: Int) -> Bytes {
        switch kind {
        case .queue, .window: key([record])
        case .sessions: key([record % liveCount, record / liveCount])
        case .dailySet: key([record % liveCount, record / liveCount / 2])
        }
    }

    private func key(_ numbers: [Int]) -> Bytes { Bytes(prefix.array + numbers.flatMap(text)) }

    private func text(of number: Int) -> [UInt8] {
        Array(hexadecimal(UInt64(number), digits: AgingLoad.digits).utf8)
    }

    /// Returns the record's number, followed by bytes that cannot be compressed.
    private func value(of record: Int) -> Bytes {
        var digest = Digest()
        digest.combine(key([record]))
        var draws = SeededGenerator(seed: digest.value)
        var writer = ByteWriter()
        for _ in 0..<valueBytes / 8 { writer.uint64(draws.next()) }
        return Bytes(text(of: record) + writer.take().prefix(valueBytes - AgingLoad.digits))
    }

    // MARK: Reads

    /// The records that are not retired after `written` records.
    package func live(after written: Int) -> Range<Int> { max(0, written - liveCount)..<written }

    /// All keys of the load.
    package var keys: KeyInterval { KeyInterval(lower: prefix, upper: prefix.prefixSuccessor) }

    /// Returns the first `count` live records in key order, and the keys up to these records. A
    /// scan of these keys must pass the retired records that the store still has.
    package func front(_ count: Int, after written: Int) -> (keys: KeyInterval, records: [Int]) {
        let records = live(after: written).prefix(count)
        if kind == .queue || kind == .window {
            return (KeyInterval(lower: prefix, upper: key(of: records.upperBound)), Array(records))
        }
        return (
            KeyInterval(lower: prefix, upper: key([records.count])),
            (0..<records.count).map { $0 + (written - 1 - $0) / liveCount * liveCount }
        )
    }

    /// Returns the number of a record; nil if the load never writes this value to this key.
    package func record(key: Bytes, value: Bytes) -> Int? {
        guard value.count == valueBytes,
            let record = value[0..<AgingLoad.digits].text.flatMap({ Int($0, radix: 16) }),
            record >= 0, key == self.key(of: record), value == self.value(of: record)
        else { return nil }
        return record
    }

    /// Compares the records that a read has found with the `expected` ones.
    ///
    /// - Parameter mayRemain: whether an ended session may still wait for its expiry.
    /// - Returns: the first difference; nil if there is none.
    package func violation(
        in found: [Int?], expected: some Sequence<Int>, mayRemain: (Int) -> Bool = { _ in false }
    ) -> String? {
        var missing = Set(expected)
        for record in found {
            guard let record else { return "\(prefix) has a value that was never written" }
            guard missing.remove(record) != nil || kind == .sessions && mayRemain(record) else {
                return "record \(record) of \(prefix) exists, but must be gone"
            }
        }
        return missing.min().map { "record \($0) of \(prefix) is lost" }
    }
}
