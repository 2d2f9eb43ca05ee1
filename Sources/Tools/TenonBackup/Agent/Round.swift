import TenonClient
import TenonCore
import TenonWire

/// One round of a backup. It copies the changes of all ranges that have a base, and then copies
/// values until its deadline.
struct Round: Sendable {
    /// The parts of a round, and the keys that it could not copy.
    struct Outcome: Sendable {
        var parts: [Part] = []
        /// The ranges whose changes are below the history floor. They need new values.
        var lost: [(keyspace: KeyspaceID, keys: KeyInterval)] = []
        var problems: [String] = []
        /// Whether the time ended before all values were copied.
        var isCut = false

        mutating func add(_ other: Outcome) {
            parts += other.parts
            lost += other.lost
            problems += other.problems
            isCut = isCut || other.isCut
        }
    }

    /// The smallest number of tablets for each task that copies changes.
    private static let tabletsPerTask = 256
    private static let tasksMax = 16

    let source: any BackupSource
    let settings: BackupAgent.Settings
    let directory: Directory
    /// The tablets that have not answered at the start of the round.
    let silent: Set<TabletID>
    /// The version of the round.
    let through: Timestamp
    let files: RoundFiles
    let pace: Pace
    /// The time at which the next round is due.
    let deadline: ContinuousClock.Instant

    /// Copies the parts that continue a catalog.
    func copy(after catalog: Catalog) async throws -> Outcome {
        let previous = catalog.manifests.last.flatMap { $0.epoch == directory.epoch ? $0 : nil }
        var coverages = previous == nil ? [:] : catalog.coverages
        var outcome = Outcome()
        let keyspaces = directory.keyspaces.map(\.id).filter { !$0.isSystem }
        let known = Set(previous?.keyspaces.map(\.id) ?? [])
        func take(_ copied: Outcome) {
            for (place, part) in zip(outcome.parts.count..., copied.parts) {
                let id = PartID(manifest: catalog.manifests.count, part: place)
                coverages[part.keyspace, default: Coverage()].add(part, as: id)
            }
            outcome.add(copied)
        }
        for keyspace in keyspaces {
            // A new keyspace begins at the previous round, so its first seconds can be restored.
            if let start = previous?.through, !known.contains(keyspace) {
                take(try await copy(.everything, of: keyspace, at: start, until: deadline))
            }
            for (keys, after) in coverages[keyspace]?.ranges(by: { $0?.through }) ?? [] {
                take(try await copyChanges(keys, of: keyspace, after: after))
            }
        }
        let end = max(deadline, .now + settings.every.duration / 2)
        for (keyspace, keys) in needingValues(keyspaces, coverages, lost: outcome.lost) {
            take(try await copy(keys, of: keyspace, at: through, until: end))
            if outcome.isCut { break }
        }
        return outcome
    }

    /// Returns the ranges without a chain, and then the ranges whose values are too old.
    private func needingValues(
        _ keyspaces: [KeyspaceID], _ coverages: [KeyspaceID: Coverage],
        lost: [(keyspace: KeyspaceID, keys: KeyInterval)]
    ) -> [(KeyspaceID, KeyInterval)] {
        func ranges(where isWanted: (Coverage.Chain?) -> Bool) -> [(KeyspaceID, KeyInterval)] {
            keyspaces.flatMap { keyspace in
                (coverages[keyspace] ?? Coverage()).ranges { isWanted($0) ? true : nil }
                    .map { (keyspace, $0.keys) }
            }
        }
        let oldest = through.earlier(by: settings.fullEvery)
        func isDue(_ chain: Coverage.Chain?) -> Bool {
            chain.map { $0.through == through && $0.baseVersion < oldest } ?? false
        }
        let starts = keyspaces.flatMap { keyspace in
            (coverages[keyspace]?.ranges { isDue($0) ? $0?.baseVersion : nil } ?? [])
                .map { (version: $1, keyspace: keyspace, key: $0.lower) }
        }
        var due = ranges(where: isDue)
        // The copy begins at the oldest values. Otherwise, if a full backup takes longer than
        // `fullEvery`, the last keys would never get their turn, and all rounds would stay.
        if let start = starts.min(by: { $0.version < $1.version }),
            let place = due.firstIndex(where: { $0 == start.keyspace && $1.contains(start.key) })
        {
            let skipped = KeyInterval(lower: due[place].1.lower, upper: start.key)
            due[place].1.lower = start.key
            due = Array(due[place...] + due[..<place])
            if !skipped.isEmpty { due.append((start.keyspace, skipped)) }
        }
        return lost + ranges { $0 == nil } + due
    }

    private func copyChanges(_ keys: KeyInterval, of keyspace: KeyspaceID, after: Timestamp)
        async throws -> Outcome
    {
        let all = tablets(of: keyspace, in: keys)
        let size = max(Round.tabletsPerTask, all.count / Round.tasksMax + 1)
        let groups = stride(from: 0, to: all.count, by: size).map {
            Array(all[$0...].prefix(size))
        }
        var template = Part(of: keyspace, through: through)
        template.after = Stored(wrappedValue: after)
        return try await groups.map(width: Round.tasksMax) { [template] in
            try await copy($0, as: template, until: deadline)
        }.reduce(into: Outcome()) { $0.add($1) }
    }

    private func copy(
        _ keys: KeyInterval, of keyspace: KeyspaceID, at version: Timestamp,
        until end: ContinuousClock.Instant
    ) async throws -> Outcome {
        var outcome = try await copy(
            tablets(of: keyspace, in: keys), as: Part(of: keyspace, through: version), until: end)
        // `lost` lists only broken chains. `needingValues` finds the ranges without a chain.
        outcome.lost = []
        return outcome
    }

    /// Copies neighbouring tablets. A tablet that cannot be read ends a part, and the next tablet
    /// begins a new part.
    private func copy(
        _ tablets: [TabletDescriptor], as template: Part, until end: ContinuousClock.Instant
    ) async throws -> Outcome {
        var outcome = Outcome()
        var writer: PartWriter?
        for tablet in tablets where !silent.contains(tablet.id) {
            if template.isBase, writer != nil, .now >= end {
                outcome.isCut = true
                break
            }
            if writer?.end != tablet.lower {
                if let part = try await writer?.finish() { outcome.parts.append(part) }
                writer = PartWriter(template, at: tablet.lower, in: self)
            }
            do {
                try await writer?.copy(tablet.keys, until: end)
                outcome.isCut = writer?.end != tablet.upper
            } catch let error as TenonError where error.kind == .historyGone {
                outcome.lost.append((template.keyspace, tablet.keys))
            } catch let error as TenonError where error.kind != .denied && error.kind != .cancelled
            {
                outcome.problems.append("tablet \(tablet.id): \(error.message)")
            }
        }
        if let part = try await writer?.finish() { outcome.parts.append(part) }
        return outcome
    }

    /// Returns the tablets that have some of `keys`, each with only these keys.
    private func tablets(of keyspace: KeyspaceID, in keys: KeyInterval) -> [TabletDescriptor] {
        directory.tablets.compactMap { tablet in
            guard tablet.keyspace == keyspace else { return nil }
            let shared = tablet.keys.clipped(to: keys)
            var clipped = tablet
            (clipped.lower, clipped.upper) = (shared.lower, shared.upper)
            return shared.isEmpty ? nil : clipped
        }
    }
}

extension Part {
    /// Creates a part with values, which has no keys and no files yet.
    fileprivate init(of keyspace: KeyspaceID, through: Timestamp) {
        self.init(
            keyspace: keyspace, keys: .everything, after: nil, through: through,
            digest: BackupDigest(), values: [], notes: [])
    }
}

extension TimeSpan {
    var duration: Duration { .milliseconds(wholeMilliseconds) }
}
