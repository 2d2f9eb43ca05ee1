internal import TenonCore

extension Check {
    /// Each append is stored once, in the order of commits, and no reader passes it (Rule S15).
    package static let appendOrder = Check("appends keep their order")
}

/// The appends and the reads of an ``AppendWorkload``, and their comparison with the final entries.
struct AppendBooks {
    struct Entry: Hashable {
        var key: Bytes
        var value: Bytes
        var version: Timestamp
    }

    /// A transaction that appends the same value to each of its keys.
    struct Order {
        var keys: [AppendedKey]
        var value: Bytes
        var sentAt: Instant
        /// Nil without a known commit.
        var version: Timestamp?
        var hasFailed = false
        /// The time at which the client has learnt of the commit.
        var acknowledgedAt: Instant?
    }

    /// The claim of a reader that `keys` have exactly these entries after `after`, up to `through`.
    struct Sight {
        var reader: String
        var keys: KeyInterval
        var after = Timestamp.zero
        var through = Timestamp.newest
        var entries: [Entry]
    }

    var orders: [Order] = []
    var sights: [Sight] = []
    /// The entries of all sequences after the load, in the order of keys.
    var final: [Entry] = []

    func violation() -> String? {
        let entries = Dictionary(grouping: final, by: \.value)
        return orders.lazy.compactMap { violation(of: $0, entries[$0.value] ?? []) }.first
            ?? sights.lazy.compactMap(violation).first ?? violationOfRealTime()
    }

    private func violation(of order: Order, _ found: [Entry]) -> String? {
        let version = order.hasFailed ? nil : order.version ?? found.first?.version
        let expected = order.keys.compactMap { key in
            version.map { Entry(key: key.completed(at: $0), value: order.value, version: $0) }
        }
        return Set(expected) == Set(found) ? nil : "\(found) are stored instead of \(expected)"
    }

    private func violation(of sight: Sight) -> String? {
        let expected = final.filter {
            sight.keys.contains($0.key) && $0.version > sight.after && $0.version <= sight.through
        }
        let seen = sight.entries.filter { sight.keys.contains($0.key) }
        let wrong = Set(expected).symmetricDifference(seen).sorted { $0.key < $1.key }
        guard !wrong.isEmpty || seen.count != expected.count else { return nil }
        return "a \(sight.reader) after \(sight.after) through \(sight.through) is wrong about "
            + "\(wrong.isEmpty ? seen : wrong)"
    }

    /// An append that begins after the acknowledgement of another one lies behind it.
    private func violationOfRealTime() -> String? {
        let committed = orders.filter { $0.version != nil }
        for earlier in committed {
            guard let end = earlier.acknowledgedAt, let version = earlier.version else { continue }
            let sequences = earlier.keys.map(\.sequence)
            for later in committed where later.sentAt >= end && later.version ?? .zero <= version {
                guard later.keys.contains(where: { sequences.contains($0.sequence) }) else {
                    continue
                }
                return "\(later.value) began after \(earlier.value), and does not lie behind it"
            }
        }
        return nil
    }
}

extension AppendBooks.Entry {
    /// Returns nil for a value of the check of liveness, which writes at the borders of tablets.
    init?(_ key: Bytes, _ value: Bytes, at version: Timestamp) {
        guard value.starts(with: Bytes(AppendWorkload.name)) else { return nil }
        self.init(key: key, value: value, version: version)
    }
}
