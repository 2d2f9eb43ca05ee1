internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Reads a sequence of appends tablet by tablet, again and again, and states what it has seen.
struct SequenceReader {
    enum Kind: String, CaseIterable {
        /// Continues behind its last key, like the reader of a statement.
        case scan
        /// Each pass asks for the changes since the previous pass.
        case watch, backup
    }

    let kind: Kind
    private let keys: KeyInterval
    /// The first key of the next request.
    private var position: Bytes
    /// The versions of the present pass.
    private var after: Timestamp?
    private var through = Timestamp.zero
    private var asked: KeyInterval
    /// Whether a request has reached the end of the sequence.
    private(set) var hasReachedEnd = false

    init(_ kind: Kind, of keys: KeyInterval) {
        (self.kind, self.keys, position, asked) = (kind, keys, keys.lower, keys)
    }

    /// Returns the next request; nil if the reader has nothing to ask.
    ///
    /// - Parameter newest: the newest version that the workload has seen.
    mutating func call(among tablets: [TabletDescriptor], newest: Timestamp, isStale: Bool)
        -> WorkloadCall?
    {
        guard let tablet = tablets.last(where: { $0.lower <= position }) else { return nil }
        asked = KeyInterval(lower: position, upper: keys.upper).clipped(to: tablet.keys)
        if position == keys.lower { through = newest }
        guard !asked.isEmpty, kind == .scan || after ?? .zero < through else { return nil }
        var call = WorkloadCall(
            body(isStale: isStale), tablet: tablet.id, timeout: .seconds(1),
            rank: isStale ? Int(newest.rawValue % 8) : nil)
        call.generation = tablet.generation
        return call
    }

    private func body(isStale: Bool) -> RequestBody {
        switch kind {
        case .scan:
            var scan = ScanRequest(
                from: asked.lower, to: asked.upper, limit: 64, staleness: isStale ? .any : .none)
            scan.holdsHistory = false
            return .scan(scan)
        case .watch:
            var watch = WatchRequest(from: asked.lower, to: asked.upper, after: after ?? through)
            watch.mayWait = false
            return .watch(watch)
        case .backup:
            return .backup(BackupRequest(.values, of: asked, after: after, through: through))
        }
    }

    /// Takes the result of the last request. Returns nil if it has shown nothing.
    mutating func ended(_ result: CallResult) -> AppendBooks.Sight? {
        var sight = AppendBooks.Sight(reader: kind.rawValue, keys: asked, entries: [])
        switch result {
        case .answer(.page(let items, let next, _)):
            sight.entries = items.compactMap { .init($0.key, $0.value.bytes, at: $0.value.version) }
            let isAtEnd = next == nil && asked.upper == keys.upper
            hasReachedEnd = hasReachedEnd || isAtEnd
            // No later append may get a key before the end of this sight.
            let end = isAtEnd ? items.last?.key.successor : next.map(Self.key) ?? asked.upper
            (position, sight.keys.upper) = (end ?? position, end ?? position)
            return sight
        case .answer(.changes(let batch)):
            for item in batch.changes {
                guard case .put(let key, let value) = item.change else { continue }
                sight.entries += [.init(key, value, at: item.version)].compactMap(\.self)
            }
            (sight.after, sight.through) = (after ?? through, batch.through)
        case .answer(.document(let bytes)):
            guard let page = try? BackupPage(decoding: bytes) else { return sight }
            for item in page.items {
                guard case .put(let value) = item.content else { continue }
                sight.entries += [.init(item.key, value, at: item.version)].compactMap(\.self)
            }
            (sight.after, sight.through) = (after ?? .zero, through)
            sight.keys.upper = page.next ?? asked.upper
        case .notApplied(let refusal?) where [.historyGone, .invalid].contains(refusal.reason):
            if kind != .scan { (position, after) = (keys.lower, nil) }
            return nil
        default: return nil
        }
        position = sight.keys.upper ?? keys.lower
        if position == keys.upper { (position, after) = (keys.lower, through) }
        return sight
    }

    private static func key(in token: Bytes) -> Bytes { (try? PageToken(token).key) ?? Bytes() }
}
