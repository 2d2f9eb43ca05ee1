import FoundationEssentials
import TenonCore

/// The keys that the fields `key` and `range_end` name.
struct KeySpan: Hashable {
    var lower: Bytes
    /// The exclusive end; nil for a single key, and for all keys from ``lower`` on.
    private(set) var upper: Bytes?
    let isSingle: Bool

    init(_ key: Data, _ end: Data = Data()) {
        lower = Self.border(key)
        isSingle = end.isEmpty
        if !isSingle, end != Data([0]) { upper = Self.border(end) }
    }

    /// All keys from `key` on.
    static func all(from key: Data = Data()) -> KeySpan { KeySpan(key, Data([0])) }

    /// Cuts a border behind the longest key, which keeps its order to all keys.
    private static func border(_ key: Data) -> Bytes {
        let bound = EtcdLimits.keyBytesMax + 1
        return Bytes(field: key.count > bound ? key.prefix(bound) : key)
    }

    var isEmpty: Bool { upper.map { $0 <= lower } ?? false }
    var byteCount: Int { lower.count + (upper?.count ?? 0) }

    func contains(_ key: Bytes) -> Bool {
        isSingle ? key == lower : key >= lower && (upper.map { key < $0 } ?? true)
    }
}
