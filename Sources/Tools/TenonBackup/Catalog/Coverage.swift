import TenonCore

/// The place of a part: the index of its manifest in the catalog, and its index in the manifest.
struct PartID: Hashable, Sendable {
    var manifest: Int
    var part: Int
}

/// The versions of one keyspace that a series of parts can restore, for each range of keys.
///
/// - Invariant: The spans are sorted and cover all keys. Neighbours have different chains.
struct Coverage: Sendable {
    /// The values of a range at a version, and all changes since then.
    struct Chain: Hashable, Sendable {
        /// The newest part with values.
        var base: PartID
        var baseVersion: Timestamp
        /// The oldest version from which no change is missing. It can belong to an earlier base.
        var since: Timestamp
        var through: Timestamp
    }

    struct Span: Sendable {
        var keys: KeyInterval
        /// Nil if no part has the values of these keys.
        var chain: Chain?
    }

    private(set) var spans = [Span(keys: .everything)]

    /// Adds the next part. Changes that do not continue a chain have no effect.
    mutating func add(_ part: Part, as id: PartID) {
        var next: [Span] = []
        for span in spans {
            let inside = span.keys.clipped(to: part.keys)
            guard !inside.isEmpty else {
                next.extend(by: span.keys, span.chain)
                continue
            }
            next.extend(by: KeyInterval(lower: span.keys.lower, upper: inside.lower), span.chain)
            next.extend(by: inside, Coverage.chain(span.chain, continuedBy: part, id))
            if let end = inside.upper {
                next.extend(by: KeyInterval(lower: end, upper: span.keys.upper), span.chain)
            }
        }
        spans = next
    }

    private static func chain(_ old: Chain?, continuedBy part: Part, _ id: PartID) -> Chain? {
        if let after = part.after?.wrappedValue {
            guard var chain = old, after <= chain.through else { return old }
            chain.through = max(chain.through, part.through)
            return chain
        }
        guard var chain = old, chain.through >= part.through else {
            return Chain(
                base: id, baseVersion: part.through, since: part.through, through: part.through)
        }
        if part.through > chain.baseVersion { (chain.base, chain.baseVersion) = (id, part.through) }
        return chain
    }

    /// The versions at which all keys can be restored; nil if there are none.
    var window: ClosedRange<Timestamp>? {
        let chains = spans.compactMap(\.chain)
        guard chains.count == spans.count, let since = chains.map(\.since).max(),
            let through = chains.map(\.through).min(), since <= through
        else { return nil }
        return since...through
    }

    /// Joins neighbouring spans for which `value` returns the same result. Leaves out the spans for
    /// which it returns nil.
    func ranges<Value: Equatable>(by value: (Chain?) -> Value?) -> [(keys: KeyInterval, Value)] {
        var ranges: [(keys: KeyInterval, Value)] = []
        for span in spans {
            guard let found = value(span.chain) else { continue }
            if let last = ranges.last, last.1 == found, last.keys.upper == span.keys.lower {
                ranges[ranges.count - 1].keys.upper = span.keys.upper
            } else {
                ranges.append((span.keys, found))
            }
        }
        return ranges
    }
}

extension [Coverage.Span] {
    /// Appends the keys that follow the last span.
    fileprivate mutating func extend(by keys: KeyInterval, _ chain: Coverage.Chain?) {
        guard !keys.isEmpty else { return }
        if let last, last.chain == chain {
            self[count - 1].keys.upper = keys.upper
        } else {
            append(Coverage.Span(keys: keys, chain: chain))
        }
    }
}

extension [ClosedRange<Timestamp>] {
    /// Adds a window that does not begin before the last one. Windows that touch become one.
    mutating func extend(by window: ClosedRange<Timestamp>) {
        guard let last, window.lowerBound <= last.upperBound.next else { return append(window) }
        self[count - 1] = last.lowerBound...Swift.max(last.upperBound, window.upperBound)
    }
}
