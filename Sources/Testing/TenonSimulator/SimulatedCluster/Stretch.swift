package import TenonCore
package import TenonWire

/// Pads the keys and values of clients on their way to the nodes, and removes the padding from
/// answers.
///
/// Workloads, histories and checks therefore use short texts, even if the cluster stores megabytes.
/// If a value returns with a wrong bit, it becomes a text that no client wrote, and the checks
/// report it.
///
/// The padding depends only on the short form. Every repetition of a write therefore has the same
/// bytes, and conditions on values still work.
package struct Stretch: Hashable, Sendable {
    /// The length of the longest value, in bytes; 0 for no padding of values.
    package var valueBytes: Int
    /// On average, one in `longOneIn` values is long. The lengths are random, and short lengths are
    /// as likely as long lengths. With 1, every value has the full length.
    package var longOneIn: UInt64
    /// The length of every key, in bytes; 0 for no padding of keys.
    package var keyBytes: Int

    package init(valueBytes: Int = 0, longOneIn: UInt64 = 4, keyBytes: Int = 0) {
        self.valueBytes = valueBytes
        self.longOneIn = longOneIn
        self.keyBytes = keyBytes
    }

    var isNone: Bool { valueBytes == 0 && keyBytes == 0 }

    /// Random bytes that cannot be compressed. Half of the long values are padded with these bytes,
    /// the others with a constant byte.
    private static let noise: [UInt8] = {
        var generator = SeededGenerator(seed: 0x57E7_C4ED)
        var bytes: [UInt8] = []
        bytes.reserveCapacity(Limits.valueBytesMax)
        while bytes.count < Limits.valueBytesMax {
            let word = generator.next()
            for shift in 0..<8 { bytes.append(UInt8(truncatingIfNeeded: word >> (8 * shift))) }
        }
        return bytes
    }()

    // MARK: Values

    /// The long form of a value: the short form, a zero byte and the padding.
    package func value(_ short: Bytes) -> Bytes {
        guard valueBytes > 0 else { return short }
        var digest = Digest()
        digest.combine(short)
        var draws = SeededGenerator(seed: digest.value)
        let length = length(&draws)
        guard length > short.count + 1 else { return short }
        let isDense = draws.below(2) == 0
        var bytes: [UInt8] = []
        bytes.reserveCapacity(length)
        bytes += short.array
        bytes.append(0)
        let rest = length - bytes.count
        bytes += isDense ? Stretch.noise[..<rest] : [UInt8](repeating: 0x2E, count: rest)[...]
        return Bytes(bytes)
    }

    /// Draws the length of a value. Each power of two is equally likely.
    private func length(_ draws: inout SeededGenerator) -> Int {
        guard longOneIn > 1 else { return valueBytes }
        guard draws.below(longOneIn) == 0 else { return 0 }
        let bits = UInt64(Int.bitWidth - valueBytes.leadingZeroBitCount)
        let bound = 1 << (1 + draws.below(bits))
        return min(valueBytes, Int(draws.below(UInt64(bound))) + 1)
    }

    /// The short form of a value that a node returned. A damaged value becomes a text that says so.
    package func short(value long: Bytes) -> Bytes {
        guard valueBytes > 0 else { return long }
        let bytes = long.array
        let short = bytes.firstIndex(of: 0).map { Bytes(Array(bytes[..<$0])) } ?? long
        guard value(short) == long else {
            return Bytes("damaged value of \(long.count) B, \(CRC32C(long).rawValue)")
        }
        return short
    }

    // MARK: Keys

    /// The long form of a key: the short form and zero bytes. All keys then have the same length,
    /// and keep their order. The empty key, which marks the beginning, stays empty.
    package func key(_ short: Bytes) -> Bytes {
        guard short.count < keyBytes, !short.isEmpty else { return short }
        return Bytes(short.array + [UInt8](repeating: 0, count: keyBytes - short.count))
    }

    package func short(key long: Bytes) -> Bytes {
        guard keyBytes > 0, let last = long.array.lastIndex(where: { $0 != 0 }) else { return long }
        return Bytes(Array(long.array[...last]))
    }

    /// The long form of the key at which a page begins. This is a key, or the successor of a key,
    /// which is one byte longer.
    private func border(_ short: Bytes) -> Bytes {
        guard keyBytes > 0, short.array.last == 0 else { return key(short) }
        return key(short[0..<short.count - 1]).successor
    }

    private func short(border long: Bytes) -> Bytes {
        long.count > keyBytes && keyBytes > 0 ? short(key: long).successor : short(key: long)
    }
}

/// Requests with padded keys and values.
extension Stretch {
    package func body(_ short: RequestBody) -> RequestBody {
        switch short {
        case .get(let key, let at, let staleness):
            .get(key: self.key(key), at: at, staleness: staleness)
        case .lifetime(let key, let staleness): .lifetime(key: self.key(key), staleness: staleness)
        case .getMany(let keys, let at, let staleness):
            .getMany(keys: keys.map { key($0) }, at: at, staleness: staleness)
        case .scan(let scan): .scan(self.scan(scan))
        case .cut(let cut): .cut(self.cut(cut))
        case .watch(let watch): .watch(self.watch(watch))
        case .write, .describe, .status, .accessReport, .activity, .keys, .security,
            .transferLeadership,
            .contentDigest, .direct, .monitor, .backup,
            .injectFault, .clearFaults, .acceptClock, .compact:
            short
        }
    }

    private func scan(_ short: ScanRequest) -> ScanRequest {
        var scan = short
        scan.from = key(short.from)
        scan.to = short.to.map { key($0) }
        scan.page = short.page.map { token($0) { border($0) } }
        return scan
    }

    private func cut(_ short: CutRequest) -> CutRequest {
        var cut = short
        cut.keys = short.keys.map { key($0) }
        cut.ranges = short.ranges.map {
            KeyInterval(lower: key($0.lower), upper: $0.upper.map { key($0) })
        }
        cut.heldPage = short.heldPage.map { token($0) { border($0) } }
        cut.releasedPage = short.releasedPage.map { token($0) { border($0) } }
        return cut
    }

    private func watch(_ short: WatchRequest) -> WatchRequest {
        var watch = short
        (watch.from, watch.to) = (key(short.from), short.to.map { key($0) })
        return watch
    }

    /// A page token with a changed key.
    private func token(_ bytes: Bytes, _ change: (Bytes) -> Bytes) -> Bytes {
        var token = decoded("a page token") { try PageToken(bytes) }
        token.key = change(token.key)
        return token.encoded()
    }

    package func operation(_ short: Operation) -> Operation {
        switch short {
        case .put(let key, let value, let condition):
            .put(
                key: self.key(key), value: self.value(value), condition: self.condition(condition))
        case .delete(let key, let condition):
            .delete(key: self.key(key), condition: self.condition(condition))
        case .deleteRange(let from, let to):
            .deleteRange(from: key(from), to: to.map { key($0) })
        case .get(let key): .get(key: self.key(key))
        case .putExpiring(let key, let value, let lifetime):
            .putExpiring(key: self.key(key), value: self.value(value), lifetime: lifetime)
        case .append(let key, let value): .append(key, value: self.value(value))
        case .add(let addition): .add(self.addition(addition))
        case .transaction(let transaction): .transaction(self.transaction(transaction))
        case .step(.prepare(let prepare)):
            .step(
                .prepare(
                    Prepare(
                        age: prepare.age, participants: prepare.participants,
                        part: transaction(prepare.part), places: prepare.places)))
        case .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest, .expire,
            .step:
            short
        }
    }

    private func addition(_ short: Addition) -> Addition {
        var addition = short
        addition.key = key(short.key)
        return addition
    }

    func transaction(_ short: Transaction) -> Transaction {
        Transaction(
            conditions: short.conditions.map {
                KeyCondition(key: key($0.key), condition: condition($0.condition))
            },
            scanned: short.scanned.map {
                KeyInterval(lower: key($0.lower), upper: $0.upper.map { key($0) })
            }, then: short.then.map { operation($0) }, else: short.else.map { operation($0) })
    }

    private func condition(_ short: Condition) -> Condition {
        if case .value(let value) = short { .value(self.value(value)) } else { short }
    }
}

/// Answers without the padding.
extension Stretch {
    package func short(_ long: Answer) -> Answer {
        switch long {
        case .value(let value, let point): .value(short(value), at: point)
        case .values(let values, let point): .values(values.map { short($0) }, at: point)
        case .page(let items, let next, let point):
            .page(
                items.map { item in
                    var item = item
                    item.key = short(key: item.key)
                    item.value.bytes = short(value: item.value.bytes)
                    return item
                }, next: next.map { token($0) { short(border: $0) } }, at: point)
        case .outcome(let outcome, let point): .outcome(short(outcome), at: point)
        case .changes(let batch): .changes(short(batch))
        case .directory, .status, .document, .done, .refusal: long
        }
    }

    private func short(_ long: ChangeBatch) -> ChangeBatch {
        var batch = long
        for (place, item) in long.changes.enumerated() {
            guard case .put(let key, let value) = item.change else { continue }
            batch.changes[place].change = .put(key: short(key: key), value: short(value: value))
        }
        return batch
    }

    private func short(_ long: OperationResult) -> OperationResult {
        long.mapValue { StoredValue(bytes: short(value: $0.bytes), version: $0.version) }
    }

    private func short(_ long: StoredValue?) -> StoredValue? {
        guard var value = long else { return nil }
        value.bytes = short(value: value.bytes)
        return value
    }

    private func short(_ long: Outcome) -> Outcome {
        switch long {
        case .conditionFailed(let current): .conditionFailed(current: short(current))
        case .transaction(let version, let succeeded, let results):
            .transaction(version: version, succeeded: succeeded, results: results.map { short($0) })
        case .voted(let vote): .voted(vote.mapResults { short($0) })
        case .written, .deleted, .sessionExpired, .duplicate, .upkeep, .refused, .notRun, .declined,
            .rangesDeleted:
            long
        }
    }
}
