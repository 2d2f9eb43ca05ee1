import TenonCore

/// The parts from which one keyspace is restored at a version.
struct RestorePlan: Sendable {
    let version: Timestamp
    /// For each range of keys, the newest values that are not above ``version``. The ranges are
    /// sorted, and cover all keys.
    let bases: [(keys: KeyInterval, chain: Coverage.Chain)]
    /// The parts with these values, and with the changes from there to ``version``.
    let parts: [(id: PartID, part: Part)]

    /// Returns nil if the catalog lacks values or changes.
    init?(_ keyspace: KeyspaceID, at version: Timestamp, in catalog: Catalog) {
        let spans = catalog.coverage(of: keyspace, upTo: version).spans
        let bases = spans.compactMap { span in span.chain.map { (keys: span.keys, chain: $0) } }
        guard bases.count == spans.count, bases.allSatisfy({ $0.chain.through >= version }) else {
            return nil
        }
        func isNeeded(_ part: Part, _ id: PartID) -> Bool {
            guard let after = part.after?.wrappedValue else {
                return bases.contains { $0.chain.base == id }
            }
            return after < version
                && bases.contains {
                    $0.chain.baseVersion < part.through && !$0.keys.clipped(to: part.keys).isEmpty
                }
        }
        var parts: [(id: PartID, part: Part)] = []
        for (number, manifest) in catalog.manifests.enumerated() {
            for (place, part) in manifest.parts.enumerated() where part.keyspace == keyspace {
                let id = PartID(manifest: number, part: place)
                if isNeeded(part, id) { parts.append((id, part)) }
            }
        }
        (self.version, self.bases, self.parts) = (version, bases, parts)
    }

    var files: [StoredFile] { parts.flatMap(\.part.files) }
}
