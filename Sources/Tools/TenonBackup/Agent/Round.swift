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
        var lost: [Lanes.Range] = []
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

    /// The number of tablets for each task that copies few changes.
    private static let tabletsPerTask = 256
    private static let tasksMax = 16

    let source: any BackupSource
    let settings: BackupAgent.Settings
    let directory: Directory
    /// The tablets that have not answered at the start of the round.
    let silent: Set<TabletID>
    let idle: IdleTablets
    /// The version of the round.
    let through: Timestamp
    let files: RoundFiles
    let pace: Pace
    /// The time at which the next round is due.
    let deadline: ContinuousClock.Instant
    /// The keyspaces with so many changes that several lanes copy them.
    let busy: Set<KeyspaceID>
    /// The newest round with a damaged file; zero if none has one. All values up to this version
    /// are copied again (Rule B5).
    let damagedRound: Timestamp

    /// Returns ``busy`` for the round after this one.
    ///
    /// Each lane writes its own files, so few changes get one lane. The two bounds lie apart,
    /// because the index joins only rounds with the same parts (``Stretch``).
    func busy(after parts: [Part]) -> Set<KeyspaceID> {
        let sizes = parts.filter { !$0.isBase }.map { part in
            (part.keyspace, part.files.reduce(0) { $0 + $1.bytes })
        }
        let large = Dictionary(sizes, uniquingKeysWith: +).filter { keyspace, bytes in
            bytes >= settings.fileBytes * (busy.contains(keyspace) ? 1 : Lanes.width)
        }
        return Set(large.keys)
    }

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
                take(
                    try await copyValues(of: [(keyspace, .everything)], at: start, until: deadline))
            }
            let chains = coverages[keyspace]?.ranges(by: { $0?.through }) ?? []
            take(try await copyChanges(of: keyspace, chains))
        }
        let end = max(deadline, .now + settings.every.duration / 2)
        let missing = outcome.lost + ranges(of: keyspaces, coverages) { $0 == nil }
        for ranges in [missing, dueRanges(of: keyspaces, coverages)] where !ranges.isEmpty {
            take(try await copyValues(of: ranges, at: through, until: end))
            if outcome.isCut { break }
        }
        return outcome
    }

    private func ranges(
        of keyspaces: [KeyspaceID], _ coverages: [KeyspaceID: Coverage],
        where isWanted: (Coverage.Chain?) -> Bool
    ) -> [Lanes.Range] {
        keyspaces.flatMap { keyspace in
            (coverages[keyspace] ?? Coverage()).ranges { isWanted($0) ? true : nil }
                .map { (keyspace, $0.keys) }
        }
    }

    /// Returns the ranges whose values are too old, or may depend on a damaged file.
    private func dueRanges(of keyspaces: [KeyspaceID], _ coverages: [KeyspaceID: Coverage])
        -> [Lanes.Range]
    {
        let firstWhole = isPlanted(.backupKeepsDamagedBase) ? .zero : damagedRound.next
        let oldest = max(through.earlier(by: settings.fullEvery), firstWhole)
        func isDue(_ chain: Coverage.Chain?) -> Bool {
            chain.map { $0.through == through && $0.baseVersion < oldest } ?? false
        }
        let starts = keyspaces.flatMap { keyspace in
            (coverages[keyspace]?.ranges { isDue($0) ? $0?.baseVersion : nil } ?? [])
                .map { (version: $1, keyspace: keyspace, key: $0.lower) }
        }
        // The lanes begin at the oldest values. Otherwise, if a full backup takes longer than
        // `fullEvery`, the last keys would never get their turn, and all rounds would stay.
        let first = starts.sorted { $0.version < $1.version }.prefix(Lanes.width)
        return Lanes.cut(
            ranges(of: keyspaces, coverages, where: isDue), at: first.map { ($0.keyspace, $0.key) })
    }

    /// Copies the changes of ranges, each from the version at which its chain ends.
    private func copyChanges(of keyspace: KeyspaceID, _ chains: [(keys: KeyInterval, Timestamp)])
        async throws -> Outcome
    {
        let width = busy.contains(keyspace) ? Lanes.width : 1
        let lanes = chains.flatMap { keys, after in
            let all = tablets(of: keyspace, in: keys)
            let needed = (all.count + Round.tabletsPerTask - 1) / Round.tabletsPerTask
            let count = max(min(needed, Round.tasksMax), width / chains.count)
            return Lanes.divide([all], into: count).map { (tablets: $0, after: after) }
        }
        return try await lanes.map(width: Round.tasksMax) { lane in
            var template = Part(of: keyspace, through: through)
            template.after = Stored(wrappedValue: lane.after)
            return try await copy(lane.tablets, as: template, until: deadline)
        }.reduce(into: Outcome()) { $0.add($1) }
    }

    /// Copies the values of ranges in several lanes. After `end` has cut a lane, no other begins.
    private func copyValues(
        of ranges: [Lanes.Range], at version: Timestamp, until end: ContinuousClock.Instant
    ) async throws -> Outcome {
        let lists = try await halved(ranges.map { tablets(of: $0.keyspace, in: $0.keys) })
        let lanes = Array(Lanes.divide(lists, into: Lanes.width).enumerated())
        let isCut = Locked(false)
        var outcome = try await lanes.map(width: Lanes.width) { place, lane in
            guard place < Lanes.width || !isCut.withLock({ $0 }) else { return Outcome() }
            let copied = try await copy(
                lane, as: Part(of: lane[0].keyspace, through: version), until: end)
            if copied.isCut { isCut.withLock { $0 = true } }
            return copied
        }.reduce(into: Outcome()) { $0.add($1) }
        // `lost` lists only broken chains. The next round finds the ranges without a chain.
        outcome.lost = []
        return outcome
    }

    /// Halves the largest tablets until each lane has a piece, or all pieces are small.
    private func halved(_ lists: [[TabletDescriptor]]) async throws -> [[TabletDescriptor]] {
        var lists = lists
        while directory.logic.inForce >= .safeDefaults, lists.joined().count < Lanes.width {
            var largest: (list: Int, place: Int, middle: Bytes, bytes: UInt64)?
            for (list, pieces) in lists.enumerated() {
                for (place, piece) in pieces.enumerated() {
                    guard let (key, bytes) = try await middle(of: piece),
                        bytes > largest?.bytes ?? 2 * settings.chunkBytes
                    else { continue }
                    largest = (list, place, key, bytes)
                }
            }
            guard let (list, place, middle, _) = largest else { break }
            lists[list].insert(lists[list][place], at: place)
            lists[list][place].upper = middle
            lists[list][place + 1].lower = middle
        }
        return lists
    }

    /// Returns the middle and the size of a piece; nil if they are unknown, which costs only time.
    private func middle(of piece: TabletDescriptor) async throws -> (key: Bytes, bytes: UInt64)? {
        guard !silent.contains(piece.id) else { return nil }
        let request = BackupRequest(.middle, of: piece.keys, after: nil, through: through)
        let page = try? await source.backupPage(request, of: piece.keyspace)
        try Task.checkCancellation()
        guard let page, let key = page.items.first?.key, key > piece.lower, piece.keys.contains(key)
        else { return nil }
        return (key, page.digest.bytes)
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
                try await writer?.copy(tablet, until: end)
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
    init(of keyspace: KeyspaceID, through: Timestamp) {
        self.init(
            keyspace: keyspace, keys: .everything, after: nil, through: through,
            digest: BackupDigest(), values: [], notes: [])
    }
}

extension TimeSpan {
    var duration: Duration { .milliseconds(wholeMilliseconds) }
}
