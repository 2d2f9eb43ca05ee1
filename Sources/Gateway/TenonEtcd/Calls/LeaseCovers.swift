import TenonCore
import TenonWire

/// A few prefixes for each lease, with which all its keys begin. Any thread may ask.
///
/// Rights belong to prefixes. So a client that may write these prefixes may write all keys of the
/// lease, and no row has to be read. A cover never shrinks, so a failed check proves nothing.
final class LeaseCovers: Sendable {
    private static let prefixesMax = 4
    private static let prefixBytesMax = 256
    /// The memory of a prefix besides its bytes.
    private static let overheadBytes = 64

    private struct State {
        var covers: [Int64: [Bytes]] = [:]
        var bytes = 0
        /// The first row of attachments that is not learnt; nil if all are.
        var unknownFrom: Bytes? = RowKey.attachment.prefix
        /// Whether a client with limited rights has asked. Until then, nothing is kept.
        var isWanted = false
    }

    /// The memory from which a changed cover becomes the empty prefix.
    private let bytesMax: Int
    private let state = Locked(State())

    init(bytesMax: Int = 64 << 20) { self.bytesMax = bytesMax }

    /// Whether the client may surely write all keys of a lease.
    func proves(_ permit: Permit, mayWrite id: Int64) -> Bool {
        permit.allows(.write, key: Bytes())
            || state.withLock { state in
                state.isWanted = true
                return state.unknownFrom == nil
                    && state.covers[id, default: []].allSatisfy { permit.allows(.write, key: $0) }
            }
    }

    /// Reads further attachments until `end`, if the covers are wanted and incomplete.
    /// No write may wait for its commit.
    func learn(from view: RowView, until end: ContinuousClock.Instant) async throws {
        while let from = state.withLock({ $0.isWanted ? $0.unknownFrom : nil }) {
            let page = try await view.committedPage(
                from: from, to: RowKey.attachment.end, limit: 2_000)
            for row in page.rows {
                var reader = ByteReader(row.key.dropping(RowKey.prefixBytes))
                let id = try reader.int64().byteSwapped
                add(row.key.dropping(RowKey.attachment.key(id).count), to: id)
            }
            state.withLock { $0.unknownFrom = page.next }
            guard ContinuousClock.now < end else { return }
        }
    }

    /// Widens the cover of a lease by a key.
    func add(_ key: Bytes, to id: Int64) {
        state.withLock { state in
            guard state.isWanted else { return }
            let old = state.covers[id] ?? []
            guard !old.contains(where: { key.starts(with: $0) }) else { return }
            let new = state.bytes < bytesMax ? Self.widened(old, by: key) : [Bytes()]
            state.covers[id] = new
            state.bytes += Self.size(of: new) - Self.size(of: old)
        }
    }

    /// Forgets a lease whose revocation is committed.
    func remove(_ id: Int64) {
        state.withLock { $0.bytes -= Self.size(of: $0.covers.removeValue(forKey: id) ?? []) }
    }

    /// Adds a key. If there are then too many prefixes, joins the two that share the most bytes.
    private static func widened(_ cover: [Bytes], by key: Bytes) -> [Bytes] {
        var all = (cover + [key[0..<min(key.count, prefixBytesMax)].compacted()]).sorted()
        guard all.count > prefixesMax else { return all }
        let shared = zip(all, all.dropFirst()).map { left, right in
            zip(left.array, right.array).prefix { $0 == $1 }.count
        }
        let place = shared.indices.max { shared[$0] < shared[$1] } ?? 0
        all.replaceSubrange(place...place + 1, with: [all[place][0..<shared[place]].compacted()])
        return all
    }

    private static func size(of cover: [Bytes]) -> Int {
        cover.reduce(0) { $0 + $1.count + overheadBytes }
    }
}
