internal import TenonCore

/// The observations and the effects of one operation, according to its answer.
///
/// ``RegisterCheck`` and ``VersionReplay`` both work with footprints. All observations belong to
/// the same moment, directly before the effects.
struct Footprint {
    /// An observation of a key.
    enum Sight: Hashable {
        case absent
        case present
        /// The key had this value. The version is nil if the answer does not report the version.
        case value(Bytes, version: Timestamp?)
        case holds(Condition)
        case fails(Condition)
    }

    /// A key with an observation.
    struct Look: Hashable {
        var key: Bytes
        var sight: Sight
    }

    /// A change of a key, or of a range of keys.
    enum Effect: Hashable {
        case put(key: Bytes, value: Bytes)
        case remove(key: Bytes)
        case removeRange(from: Bytes, to: Bytes?)
    }

    /// The range of keys that a scan covered. Keys of the range that are not listed had no value.
    struct Coverage: Hashable {
        var from: Bytes
        var to: Bytes?
        /// The keys that the scan returned, ascending.
        var listed: [Bytes]
    }

    var looks: [Look] = []
    /// The conditions of a transaction that did not succeed: at least one of them failed. Empty for
    /// other operations.
    var unmet: [KeyCondition] = []
    var coverage: Coverage?
    /// In order. A later effect replaces an earlier effect on the same key.
    var effects: [Effect] = []
    /// The reason why the answer contradicts itself, whatever the keys contained; nil if the answer
    /// is consistent.
    var flaw: String?
}

extension Footprint.Sight {
    /// Creates the observation of a read that returned `value`.
    init(_ value: StoredValue?) {
        self = value.map { .value($0.bytes, version: $0.version) } ?? .absent
    }

    /// Whether the observation agrees with the value `stored`. Nil stands for a key without a
    /// value.
    func matches(_ stored: StoredValue?) -> Bool {
        switch self {
        case .absent: stored == nil
        case .present: stored != nil
        case .value(let bytes, let version):
            stored?.bytes == bytes && (version == nil || stored?.version == version)
        case .holds(let condition): condition.holds(of: stored)
        case .fails(let condition): !condition.holds(of: stored)
        }
    }

    /// The observation in the explanation of a violation.
    var text: String {
        switch self {
        case .absent: "nothing"
        case .present: "a value"
        case .value(let bytes, nil): "\(bytes)"
        case .value(let bytes, let version?): "\(bytes) of version \(version)"
        case .holds(let condition): "that its condition held (\(condition))"
        case .fails(let condition): "that its condition failed (\(condition))"
        }
    }
}

extension Footprint {
    /// Creates the footprint of an operation. The footprint is empty if the answer reports nothing.
    init(answered operation: HistoryOperation) {
        switch operation.result {
        case .ok: see(operation)
        case .fail: seeFailure(of: operation)
        case .unknown: break
        }
    }

    private mutating func see(_ operation: HistoryOperation) {
        switch operation.action {
        case .get(let key):
            if let read = operation.read { look(key, read, operation.version) }
        case .getMany(let keys):
            guard keys.count == operation.values.count else {
                flaw = "\(operation.values.count) values for \(keys.count) keys"
                return
            }
            looks = zip(keys, operation.values).map { Look(key: $0, sight: Sight($1)) }
        case .scan(let from, let to, let limit, let isReverse):
            scan(operation, from, to, limit, isReverse)
        case .put(let key, let value): effects = [.put(key: key, value: value)]
        case .compareAndSet(let key, let value, let expect):
            require(expect, key)
            effects = [.put(key: key, value: value)]
        case .delete(let key): remove(key, .none, found: operation.found)
        case .compareAndDelete(let key, let expect): remove(key, expect, found: operation.found)
        case .deleteRange(let from, let to): effects = [.removeRange(from: from, to: to)]
        case .transaction(let transaction): run(transaction, operation)
        case .other: break
        }
    }

    /// Adds the observation of a failed condition. If the answer has no point, the node refused the
    /// operation before the operation reached the store. Then nothing was observed.
    private mutating func seeFailure(of operation: HistoryOperation) {
        guard operation.read != nil || operation.at != nil else { return }
        switch operation.action {
        case .compareAndSet(let key, _, let expect), .compareAndDelete(let key, let expect):
            guard let read = operation.read else {
                looks = [Look(key: key, sight: .fails(expect))]
                return
            }
            look(key, read, operation.version)
            if expect.surelyHolds(of: read, operation.version) {
                flaw = "its condition failed, but holds of what it saw"
            }
        case .get, .getMany, .scan, .put, .delete, .deleteRange, .transaction, .other: break
        }
    }

    private mutating func look(
        _ key: Bytes, _ read: HistoryOperation.Reading, _ version: Timestamp?
    ) {
        switch read {
        case .absent: looks.append(Look(key: key, sight: .absent))
        case .value(let bytes): looks.append(Look(key: key, sight: .value(bytes, version: version)))
        }
    }

    private mutating func require(_ condition: Condition, _ key: Bytes) {
        guard condition != .none else { return }
        looks.append(Look(key: key, sight: .holds(condition)))
    }

    private mutating func remove(_ key: Bytes, _ expect: Condition, found: Bool?) {
        require(expect, key)
        if let found { looks.append(Look(key: key, sight: found ? .present : .absent)) }
        effects = [.remove(key: key)]
    }

    // MARK: scans

    private mutating func scan(
        _ operation: HistoryOperation, _ from: Bytes, _ to: Bytes?, _ limit: Int?,
        _ isReverse: Bool
    ) {
        let items = isReverse ? operation.items.reversed() : operation.items
        let keys = items.map(\.key)
        looks = items.map { Look(key: $0.key, sight: .value($0.value, version: $0.version)) }
        var covered = Coverage(from: from, to: to, listed: keys)
        if let rest = operation.rest {
            if isReverse { covered.from = max(from, rest) } else { covered.to = rest }
        } else if let limit, keys.count >= limit, let first = keys.first, let last = keys.last {
            // A full page ends at its last key. The scan did not look further.
            if isReverse { covered.from = first } else { covered.to = last.successor }
        }
        coverage = covered
        flaw = flawOfPage(keys, covered, limit)
    }

    private func flawOfPage(_ keys: [Bytes], _ covered: Coverage, _ limit: Int?) -> String? {
        guard zip(keys, keys.dropFirst()).allSatisfy({ $0 < $1 }) else {
            return "keys out of order, or twice"
        }
        if let limit, keys.count > limit { return "\(keys.count) items, at most \(limit)" }
        let isInside = keys.allSatisfy(KeyInterval(lower: covered.from, upper: covered.to).contains)
        return isInside ? nil : "a key outside of what was asked for"
    }
}

extension Condition {
    /// Whether the condition holds for the value that was read. A condition on the version does not
    /// hold if the version is unknown.
    fileprivate func surelyHolds(
        of read: HistoryOperation.Reading, _ version: Timestamp?
    ) -> Bool {
        switch read {
        case .absent: holds(of: nil)
        case .value(let bytes):
            holds(of: StoredValue(bytes: bytes, version: version ?? .newest))
        }
    }
}
