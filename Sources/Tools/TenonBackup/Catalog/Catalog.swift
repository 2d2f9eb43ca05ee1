package import TenonCore
import TenonText

/// The rounds of a backup, and the versions that they can restore.
package struct Catalog: Sendable {
    package enum Detail: Sendable {
        /// Only the versions and ranges of the parts. Similar rounds share a ``Stretch``.
        case outline
        /// Each round with the names of its files.
        case files
    }

    /// The number of files that are read from the target at the same time.
    static let readsMax = 16

    package let label: BackupLabel?
    let detail: Detail
    /// The valid rounds, the oldest first.
    private(set) var stretches: [Stretch] = []
    /// The names of the manifests of all valid rounds.
    private(set) var names: [String] = []
    /// The number of rounds that were added since the index was read or written.
    private(set) var roundsBeyondIndex = 0
    /// The files that are damaged, missing or from another cluster.
    package internal(set) var damaged: [String] = []
    /// The files among ``damaged`` that may be whole, but need a key that the reader lacks.
    var lockedFiles: Set<String> = []
    /// The keys of keyspaces that the reader lacks. Their parts restore nothing.
    var lockedKeys: Set<KeyID> = []
    /// The state of the agent's checks when the catalog was read; nil if the target has none.
    var checkState: CheckState?
    /// The coverage of the keyspaces by the parts of the newest epoch.
    private(set) var coverages: [KeyspaceID: Coverage] = [:]
    private var windowsOfKeyspaces: [KeyspaceID: [ClosedRange<Timestamp>]] = [:]

    init(_ detail: Detail, label: BackupLabel?) { (self.detail, self.label) = (detail, label) }

    /// The manifest of each stretch.
    var manifests: LazyMapSequence<[Stretch], Manifest> { stretches.lazy.map(\.manifest) }

    /// The number of valid rounds.
    package var rounds: Int { names.count }

    /// The names of the keyspaces of all rounds, in ascending order.
    package var keyspaceNames: [String] {
        Set(stretches.flatMap(\.manifest.keyspaces).map(\.name)).sorted()
    }

    /// The name of each keyspace of all rounds.
    package var namesOfKeyspaces: [KeyspaceID: String] {
        Dictionary(stretches.flatMap(\.manifest.keyspaces).map { ($0.id, $0.name) }) { $1 }
    }

    /// The cluster of the backup; nil for an empty target.
    package var cluster: ClusterID? { label?.cluster ?? manifests.first?.cluster }

    /// The version of the last round, even if its manifest is damaged.
    package var newest: Timestamp? {
        (names.suffix(1) + damaged).compactMap(Timestamp.init(inName:)).max()
    }

    /// The keyspaces that were destroyed. No restore brings them back, at any version (Rule B2).
    var destroyed: Set<KeyspaceID> { manifests.last?.destroyedKeyspaces ?? [] }

    /// A damaged or missing file that the agent has found, for people.
    package var knownDamage: String? { checkState?.damage?.text }

    /// The size of all parts, in bytes.
    package var bytes: Int { stretches.reduce(0) { $0 &+ $1.bytes } }

    /// Adds the newest manifest.
    mutating func append(_ manifest: Manifest, named name: String) {
        var manifest = manifest
        manifest.inheritKeys(from: manifests.last)
        append(Stretch(manifest, named: name), names: [name])
        roundsBeyondIndex += 1
    }

    /// Adds the newest rounds.
    mutating func append(_ stretch: Stretch, names added: ArraySlice<String>) {
        let manifest = stretch.manifest
        if manifest.epoch != manifests.last?.epoch { coverages = [:] }
        let locked = Set(manifest.keyspaces.filter(isLocked).map(\.id))
        for (place, part) in manifest.parts.enumerated() where !locked.contains(part.keyspace) {
            coverages[part.keyspace, default: Coverage()]
                .add(part, as: PartID(manifest: manifests.count, part: place))
            if let window = coverages[part.keyspace]?.window {
                windowsOfKeyspaces[part.keyspace, default: []].extend(by: window)
            }
        }
        names += added
        if detail == .outline, let joined = stretches.last?.joined(with: stretch) {
            stretches[stretches.count - 1] = joined
        } else {
            stretches.append(detail == .outline ? stretch.outline : stretch)
        }
    }

    /// Forgets the oldest stretches.
    mutating func forget(stretches count: Int) {
        var (rest, names) = (Catalog(detail, label: label), names[...])
        rest.lockedKeys = lockedKeys
        for (place, stretch) in stretches.enumerated() {
            if place >= count { rest.append(stretch, names: names.prefix(stretch.rounds)) }
            names.removeFirst(stretch.rounds)
        }
        rest.roundsBeyondIndex = roundsBeyondIndex
        self = rest
    }

    /// Replaces the index of the target by the outline of this catalog.
    mutating func writeIndex(to target: any BackupTarget) async throws {
        try await RoundIndex(stretches: stretches.map(\.outline)).write(to: target)
        roundsBeyondIndex = 0
        damaged.removeAll { $0 == RoundIndex.name }
    }

    // MARK: Versions

    /// Returns the manifest that describes `version`; nil if no round is that new.
    func manifest(at version: Timestamp) -> Manifest? { manifests.first { $0.through >= version } }

    /// Returns the keyspaces that existed at `version`.
    func keyspaces(at version: Timestamp) -> [Manifest.Keyspace] {
        let gone = destroyed
        return manifest(at: version)?.keyspaces.filter {
            $0.exists(at: version) && !gone.contains($0.id)
        } ?? []
    }

    /// Returns the versions that can be restored, in ascending order.
    ///
    /// - Parameter name: a keyspace; nil for all keyspaces together, except for `omitted`.
    package func windows(of name: String? = nil, without omitted: [String] = []) -> [ClosedRange<
        Timestamp
    >] {
        var windows: [ClosedRange<Timestamp>] = []
        let gone = destroyed
        var previous: (through: Timestamp, living: Set<KeyspaceID>)?
        for stretch in stretches where stretch.manifest.through > previous?.through ?? .zero {
            let manifest = stretch.manifest
            let wanted = manifest.keyspaces.filter {
                $0.name == name ?? $0.name && !gone.contains($0.id) && !omitted.contains($0.name)
            }
            // If a keyspace has vanished, the time of its drop and its last changes are unknown.
            let start = previous.flatMap {
                $0.living.isSubset(of: wanted.map(\.id)) ? $0.through.next : nil
            }
            var common = wanted.isEmpty ? [] : [(start ?? stretch.first)...manifest.through]
            for keyspace in wanted {
                let own = ownWindows(of: keyspace, includingAbsence: name == nil)
                common = common.flatMap { part in
                    own.filter(part.overlaps).map { $0.clamped(to: part) }
                }
            }
            for window in common { windows.extend(by: window) }
            previous = (
                manifest.through, Set(wanted.filter { $0.exists(at: manifest.through) }.map(\.id))
            )
        }
        return windows
    }

    /// Returns the windows of a keyspace before its drop, and optionally the time after the drop.
    private func ownWindows(of keyspace: Manifest.Keyspace, includingAbsence: Bool) -> [ClosedRange<
        Timestamp
    >] {
        let all = windowsOfKeyspaces[keyspace.id] ?? []
        guard let drop = keyspace.droppedAt?.wrappedValue else { return all }
        return all.filter { $0.lowerBound < drop }.map { $0.clamped(to: .zero...drop.previous) }
            + (includingAbsence ? [drop...Timestamp.newest] : [])
    }

    /// Returns the error for a version that cannot be restored. It offers the nearest version.
    func missing(_ version: Timestamp, of name: String?, without omitted: [String] = [])
        -> BackupError
    {
        let ends = windows(of: name, without: omitted).flatMap { [$0.lowerBound, $0.upperBound] }
        if let name, ends.isEmpty,
            !destroyed.isDisjoint(
                with: manifests.flatMap(\.keyspaces).filter { $0.name == name }.map(\.id))
        {
            return BackupError(
                .refused, "the keyspace \(name) was destroyed, so no restore brings it back")
        }
        let nearest = ends.last { $0 <= version } ?? ends.first
        let subject = name.map { "the keyspace \($0)" } ?? "all keyspaces"
        let offer = nearest.map { "the nearest time is \($0.text): give --at \($0)" }
        let locked = lockedKeyspaces(at: version).filter {
            $0 == name ?? $0 && !omitted.contains($0)
        }
        let round = (names + damaged).filter { Timestamp(inName: $0) ?? .zero >= version }.min()
        if !locked.isEmpty || round.map(lockedFiles.contains) == true {
            let rest = locked.filter { _ in name == nil }.map { " --without \($0)" }.joined()
            let advice = [
                "the given keys do not open \(subject) at \(version.text): \(Catalog.keyRemedy)",
                offer, rest.isEmpty ? nil : "to restore the other keyspaces, give" + rest,
            ]
            return BackupError(.damaged, advice.compactMap(\.self).joined(separator: "; "))
        }
        return BackupError(
            .refused,
            "the backup does not contain \(subject) at \(version.text); "
                + (offer ?? "see `tenon backup list`"))
    }

    /// Returns the coverage of a keyspace without the values that are newer than `version`.
    func coverage(of keyspace: KeyspaceID, upTo version: Timestamp) -> Coverage {
        var coverage = Coverage()
        var epoch = manifests.first?.epoch
        for (number, manifest) in manifests.enumerated() {
            if manifest.epoch != epoch {
                guard stretches[number].first <= version else { break }
                (coverage, epoch) = (Coverage(), manifest.epoch)
            }
            for (place, part) in manifest.parts.enumerated()
            where part.keyspace == keyspace && (!part.isBase || part.through <= version) {
                coverage.add(part, as: PartID(manifest: number, part: place))
            }
        }
        return coverage
    }
}
