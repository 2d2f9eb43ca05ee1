internal import TenonCore
internal import TenonStore

/// The system row that leads from a key to its newest expiry (Rule S12).
///
///     key  5 · user key      value  expiries, each with only the rest of its key
///
/// The key of a row has no space for the last byte of the longest user keys. Keys that differ only
/// in this byte share a row. Every other row has one expiry.
///
/// A plain put leaves the row alone. So an expiry counts only for the value of its version.
struct LifetimeRow {
    static let tag: UInt8 = 5
    private static let prefixBytesMax = Limits.keyBytesMax - 1

    /// The expiry of the user key; nil if the key has none.
    var expiry: Expiry?
    private var others: [Expiry] = []
    private let rest: Bytes

    /// Returns the key of the row for a user key.
    static func key(of key: Bytes) -> StoreKey {
        var writer = ByteWriter(capacity: 1 + key.count)
        writer.uint8(tag)
        writer.raw(key[0..<min(key.count, prefixBytesMax)])
        return .system(Bytes(writer.take()))
    }

    /// Returns the first user key of a row.
    static func userKey(of row: Bytes) -> Bytes { row[1..<row.count] }

    /// Returns all expiries in the value of a row, with their whole keys.
    static func expiries(in stored: Bytes, of row: Bytes) -> [Expiry] {
        var reader = ByteReader(stored)
        var found: [Expiry] = []
        while var next = try? Expiry(from: &reader) {
            next.key = Bytes(userKey(of: row).array + next.key.array)
            found.append(next)
        }
        return found
    }

    /// Decodes the row for a user key. An invalid expiry is left out: its value still expires by
    /// its row in the order of due times.
    init(of key: Bytes, _ stored: Bytes?) {
        rest = key[min(key.count, LifetimeRow.prefixBytesMax)..<key.count]
        guard let stored else { return }
        var reader = ByteReader(stored)
        while let next = try? Expiry(from: &reader) {
            if next.key == rest { expiry = next } else { others.append(next) }
        }
        expiry?.key = key
    }

    /// Returns the value of the row; nil if no expiry is left.
    func encoded() -> Bytes? {
        var writer = ByteWriter(capacity: 32)
        var own = expiry
        own?.key = rest
        own?.encode(to: &writer)
        for other in others { other.encode(to: &writer) }
        return writer.isEmpty ? nil : Bytes(writer.take())
    }

    /// Returns the due time of the value with `version`; nil if this value does not expire.
    func due(of version: Timestamp?) -> Timestamp? {
        expiry?.version == version ? expiry?.due : nil
    }
}
