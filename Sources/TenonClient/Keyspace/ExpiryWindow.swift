package import TenonCore
internal import TenonWire

/// The expiries of the lowest keys of a range, within a bound for memory.
///
/// Tablets send expiries in the order of time, but an export needs them in the order of keys.
package struct ExpiryWindow {
    private struct Write: Hashable {
        let key: Bytes
        let version: Version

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
    package subscript(key: Bytes, version: Version) -> WallTime? {
        times[Write(key: key, version: version)]
    }

    /// Adds the expiry of one version of a key.
    package mutating func add(_ time: WallTime, of key: Bytes, _ version: Version) {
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
        byteCount = times.keys.reduce(0) { $0 + $1.byteCount }
    }
}

extension Keyspace {
    /// Reads the expiries that the first keys of a range had at `version`. The window contains the
    /// first key, and ends at the latest with its tablet. The caller needs the verb `export`.
    package func expiries(of keys: KeyInterval, at version: Version) async throws(TenonError)
        -> ExpiryWindow
    {
        guard let tablet = try await tablets(client.deadline(after: nil)).first else {
            throw noTablet
        }
        var window = ExpiryWindow(of: keys)
        var request = BackupRequest(.expiries, of: keys, after: nil, through: version)
        repeat {
            let page = try await client.backupPage(request, of: tablet.keyspace)
            for item in page.items {
                guard case .expiry(let due) = item.content else { continue }
                window.add(due.wallTime, of: item.key, item.version)
            }
            if page.position == nil, let border = page.next { window.end(at: border) }
            (request.keys, request.position) = (window.keys, page.position)
        } while request.position != nil
        return window
    }
}
