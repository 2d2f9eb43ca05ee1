package import TenonCore

/// The expiries of the lowest keys of a range, within a bound for memory.
///
/// Tablets send expiries in the order of time, but an export needs them in the order of keys.
package struct ExpiryWindow {
    private struct Write: Hashable {
        let key: Bytes
        let version: Timestamp

        /// The approximate memory of the entry.
        var byteCount: Int { key.count + 96 }
    }

    /// The keys whose expiries are kept. The end moves down when the window is full.
    package private(set) var keys: KeyInterval
    private let bytesMax: Int
    private var times: [Write: WallTime] = [:]
    private var byteCount = 0

    package init(of keys: KeyInterval, bytesMax: Int = 64 << 20) {
        self.keys = keys
        self.bytesMax = bytesMax
    }

    /// The time at which a value within ``keys`` expires; nil if it has no lifetime.
    package subscript(key: Bytes, version: Timestamp) -> WallTime? {
        times[Write(key: key, version: version)]
    }

    /// Adds the expiry of one version of a key.
    package mutating func add(_ time: WallTime, of key: Bytes, _ version: Timestamp) {
        guard keys.contains(key) else { return }
        let write = Write(key: key.compacted(), version: version)
        if times.updateValue(time, forKey: write) == nil { byteCount += write.byteCount }
        guard byteCount > bytesMax else { return }
        let middle = times.keys.map(\.key).sorted()[times.count / 2]
        end(at: max(middle, keys.lower.successor))
    }

    /// Gives up the keys from `border` on.
    package mutating func end(at border: Bytes) {
        guard keys.contains(border) else { return }
        keys.upper = border
        times = times.filter { $0.key.key < border }
        // Tidy: the sum is the same in every order.
        byteCount = times.keys.reduce(0) { $0 + $1.byteCount }
    }
}
