package import TenonCore
import TenonText

/// All manifests of a backup, and the versions that they can restore.
package struct Catalog: Sendable {
    /// The number of files that are read from the target at the same time.
    static let readsMax = 16

    package let label: BackupLabel?
    /// The valid manifests, the oldest first.
    package private(set) var manifests: [Manifest] = []
    /// The names of the files of ``manifests``.
    private(set) var names: [String] = []
    /// The manifests that are damaged or belong to another cluster.
    package private(set) var damaged: [String] = []
    /// The coverage of the keyspaces by the parts of the newest epoch.
    private(set) var coverages: [KeyspaceID: Coverage] = [:]
    private var windowsOfKeyspaces: [KeyspaceID: [ClosedRange<Timestamp>]] = [:]

    init(label: BackupLabel?) { self.label = label }

    /// Reads all manifests of a target.
    package init(of target: any BackupTarget) async throws {
        self.init(label: try await BackupLabel.read(from: target))
        let files = try await target.list(Manifest.folder).filter {
            $0.hasSuffix(".json") && Timestamp(inName: $0) != nil
        }
        let read = try await files.map(width: Catalog.readsMax) { name in
            try await target.read(name, from: 0, count: Manifest.bytesMax)
                .flatMap { Manifest.decoded($0, named: name) }
        }
        for (name, manifest) in zip(files, read) {
            if let manifest, manifest.cluster == cluster ?? manifest.cluster {
                append(manifest, named: name)
            } else {
                damaged.append(name)
            }
        }
    }

    /// Reads a target that must contain a backup.
    package static func existing(in target: any BackupTarget) async throws -> Catalog {
        let catalog = try await Catalog(of: target)
        guard catalog.newest != nil else {
            throw BackupError(.refused, "\(target) contains no backup: check the location")
        }
        return catalog
    }

    /// The cluster of the backup; nil for an empty target.
    package var cluster: ClusterID? { label?.cluster ?? manifests.first?.cluster }

    /// The version of the last round, even if its manifest is damaged.
    package var newest: Timestamp? {
        (names.suffix(1) + damaged).compactMap(Timestamp.init(inName:)).max()
    }

    /// The size of all parts, in bytes.
    package var bytes: Int {
        manifests.reduce(0) { $0 + $1.dataFiles.reduce(0) { $0 + $1.bytes } }
    }

    /// Adds the newest manifest.
    mutating func append(_ manifest: Manifest, named name: String) {
        if manifest.epoch != manifests.last?.epoch { coverages = [:] }
        for (place, part) in manifest.parts.enumerated() {
            coverages[part.keyspace, default: Coverage()]
                .add(part, as: PartID(manifest: manifests.count, part: place))
            if let window = coverages[part.keyspace]?.window {
                windowsOfKeyspaces[part.keyspace, default: []].extend(by: window)
            }
        }
        manifests.append(manifest)
        names.append(name)
    }

    // MARK: Versions

    /// Returns the manifest that describes `version`; nil if no round is that new.
    func manifest(at version: Timestamp) -> Manifest? { manifests.first { $0.through >= version } }

    /// Returns the keyspaces that existed at `version`.
    func keyspaces(at version: Timestamp) -> [Manifest.Keyspace] {
        manifest(at: version)?.keyspaces.filter { $0.exists(at: version) } ?? []
    }

    /// Returns the versions that can be restored, in ascending order.
    ///
    /// - Parameter name: a keyspace; nil for all keyspaces together.
    package func windows(of name: String? = nil) -> [ClosedRange<Timestamp>] {
        var windows: [ClosedRange<Timestamp>] = []
        var previous: (through: Timestamp, living: Set<KeyspaceID>)?
        for manifest in manifests where manifest.through > previous?.through ?? .zero {
            let wanted = manifest.keyspaces.filter { $0.name == name ?? $0.name }
            // If a keyspace has vanished, the time of its drop and its last changes are unknown.
            let start = previous.flatMap {
                $0.living.isSubset(of: wanted.map(\.id)) ? $0.through.next : nil
            }
            var common = wanted.isEmpty ? [] : [(start ?? manifest.through)...manifest.through]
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
    func missing(_ version: Timestamp, of name: String?) -> BackupError {
        let ends = windows(of: name).flatMap { [$0.lowerBound, $0.upperBound] }
        let nearest = ends.last { $0 <= version } ?? ends.first
        let subject = name.map { "the keyspace \($0)" } ?? "all keyspaces"
        let offer = nearest.map { "the nearest time is \($0.text): give --at \($0)" }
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
                guard manifest.through <= version else { break }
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
