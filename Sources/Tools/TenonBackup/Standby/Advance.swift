import TenonCore

/// The next version of the primary that a standby can reach with the changes of some rounds.
///
/// A round may omit a tablet, whose changes then come later. So a version counts only if the rounds
/// cover all ranges of all keyspaces up to it (Rule B9).
struct Advance {
    /// The size of the files, and the number of rounds, at which a step ends if it can.
    private static let bytesMax = 64 << 20
    private static let roundsMax = 256

    /// The version of the standby's present state, and the round that describes it.
    let position: Timestamp
    let first: Manifest
    /// The newest version so far, and the round that describes it; nil if there is none.
    private(set) var end: (version: Timestamp, round: Manifest)?
    /// Whether changes are missing, which no later round brings.
    private(set) var hasGap = false

    private let bounds: ClosedRange<Timestamp>
    private let destroyed: Set<KeyspaceID>
    private var coverages: [KeyspaceID: Coverage] = [:]
    private var changes: [(id: PartID, part: Part)] = []
    /// The first round that reaches the upper bound.
    private var last: Manifest?
    private var rounds = 0
    private var bytes = 0

    /// - Parameters:
    ///   - first: the first round that reaches `position`. Add it like all later rounds.
    ///   - bounds: the versions at which the step may end.
    init(
        from position: Timestamp, in first: Manifest, to bounds: ClosedRange<Timestamp>,
        without destroyed: Set<KeyspaceID>
    ) {
        self.position = position
        self.first = first
        self.bounds = bounds
        self.destroyed = destroyed
        for keyspace in before {
            let values = Part(of: keyspace.id, through: position)
            coverages[keyspace.id, default: Coverage()].add(values, as: .held)
        }
    }

    /// The keyspaces at ``position``.
    var before: [Manifest.Keyspace] { living(in: first, at: position) }
    /// The keyspaces at ``end``.
    var after: [Manifest.Keyspace] { end.map { living(in: $0.round, at: $0.version) } ?? before }

    /// Whether a further round can change the result.
    var wantsRound: Bool {
        guard let end else { return !hasGap }
        return !hasGap && end.version < bounds.upperBound && bytes < Self.bytesMax
            && rounds < Self.roundsMax
    }

    mutating func add(_ round: Manifest) {
        defer { rounds += 1 }
        guard round.through > position else { return }
        // After a recovery, the primary may lack writes that the standby has.
        guard round.epoch == first.epoch else { return hasGap = true }
        let known = Set(before.map(\.id))
        for (place, part) in round.parts.enumerated() where !destroyed.contains(part.keyspace) {
            let id = PartID(manifest: rounds, part: place)
            if known.contains(part.keyspace), !continues(part) { hasGap = true }
            guard !known.contains(part.keyspace) || !part.isBase else { continue }
            coverages[part.keyspace, default: Coverage()].add(part, as: id)
            guard !part.isBase else { continue }
            changes.append((id, part))
            bytes += part.files.reduce(0) { $0 + $1.bytes }
        }
        let version = min(round.through, bounds.upperBound)
        if version == bounds.upperBound, last == nil { last = round }
        let described = last ?? round
        let isCovered = living(in: described, at: version).allSatisfy {
            coverages[$0.id]?.window?.contains(version) == true
        }
        if isCovered, version > position, bounds.contains(version) { end = (version, described) }
    }

    /// Returns the parts with the changes of a keyspace up to ``end``.
    func changes(of keyspace: KeyspaceID) -> [(id: PartID, part: Part)] {
        changes.filter { _, part in
            part.keyspace == keyspace && !part.files.isEmpty
                && part.after?.wrappedValue ?? .zero < end?.version ?? .zero
        }
    }

    /// Whether the changes so far reach the start of a part. The agent copies values anew, instead of
    /// changes, after it has lost the history.
    private func continues(_ part: Part) -> Bool {
        let start = part.after?.wrappedValue ?? part.through
        return coverages[part.keyspace]?.spans.allSatisfy {
            $0.keys.clipped(to: part.keys).isEmpty || $0.chain?.through ?? .zero >= start
        } ?? false
    }

    private func living(in round: Manifest, at version: Timestamp) -> [Manifest.Keyspace] {
        round.keyspaces.filter { $0.exists(at: version) && !destroyed.contains($0.id) }
    }
}

extension PartID {
    /// Stands for the values that a standby has.
    static let held = PartID(manifest: -1, part: 0)
}
