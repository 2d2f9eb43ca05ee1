import TenonCore
import TenonKeys
import TenonText
import TenonWire

/// The backup of the other cluster of a pair. It grows while it is read, and gets new keys.
struct PartnerBackup: Sendable {
    /// The target with the keys as last read.
    private(set) var target: any BackupTarget
    private let base: any BackupTarget
    private let keys: StoredKeys
    private let cluster: ClusterID

    /// The names of the manifests from the follower's position on, as far as they are listed.
    private var names: [String] = []
    private var manifests: [String: Manifest] = [:]
    /// The files with settings that were read last.
    private var settings: [(name: String, content: ClusterSettings)] = []

    /// Opens the backup of `cluster`.
    init(of cluster: ClusterID, in base: any BackupTarget, keys: StoredKeys) async throws {
        guard let label = try await BackupLabel.read(from: base) else {
            throw BackupError(
                .target,
                "\(base) contains no backup: start `tenon backup run` for the partner, or check "
                    + "--from")
        }
        guard label.cluster == cluster else {
            throw BackupError(
                .refused,
                "\(base) has a backup of cluster \(label.cluster), but the partner is \(cluster): "
                    + "give the location of the partner's backup")
        }
        guard !label.isEncrypted || !keys.recoveryKeys.isEmpty else {
            throw BackupError(
                .refused,
                "\(base) is encrypted: give --keys with the file of `tenon standby create`")
        }
        self.base = base
        self.keys = keys
        self.cluster = cluster
        target = base
        try await unlock()
    }

    private mutating func unlock() async throws {
        do {
            target = try await base.unlocked(by: keys)
        } catch let error as BackupError where error.kind == .refused {
            guard try await base.isEncrypted() == true else { throw error }
            // The agent adds the keys in its first round after the start of the pair.
            throw BackupError(
                .target,
                "the given key opens no round in \(base): give --keys with the file of `tenon "
                    + "standby create`, or repeat that command with this file")
        }
    }

    /// Returns the last round.
    mutating func newest() async throws -> Manifest {
        var damaged: [String] = []
        var pointer = try await NewestRound.read(from: target, damaged: &damaged)
        if pointer == nil {
            try await unlock()
            pointer = try await NewestRound.read(from: target, damaged: &damaged)
        }
        guard let name = pointer?.manifest, Timestamp(inName: name) != nil else {
            throw BackupError(
                .target, "\(base) names no round: see whether the partner's agent runs")
        }
        let manifest = try await manifest(name)
        if manifest.previous == names.last, !names.isEmpty { names.append(name) }
        return manifest
    }

    /// Returns a later round: for `place` 0 the first one that reaches `position`; nil after `newest`.
    mutating func round(_ place: Int, from position: Timestamp, upTo newest: Manifest) async throws
        -> Manifest?
    {
        func isPassed(_ name: String) -> Bool { Timestamp(inName: name) ?? .zero < position }
        if place == 0 {
            names.removeFirst(names.prefix(while: isPassed).count)
            manifests = manifests.filter { !isPassed($0.key) }
        }
        if place >= names.count,
            names.last.flatMap(Timestamp.init(inName:)) ?? .zero < newest.through
        {
            names = try await target.list(
                Manifest.folder, after: "\(Manifest.folder)/\(position.padded)"
            ).filter { $0.hasSuffix(".json") && Timestamp(inName: $0) != nil }
        }
        guard place < names.count, Timestamp(inName: names[place]) ?? .zero <= newest.through else {
            return nil
        }
        return try await manifest(names[place])
    }

    /// Returns the keyspaces and the access rules of a round.
    mutating func settings(of round: Manifest) async throws -> ClusterSettings {
        if let known = settings.first(where: { $0.name == round.settings.name }) {
            return known.content
        }
        let content = try await round.readSettings(from: target)
        settings = settings.suffix(2) + [(round.settings.name, content)]
        return content
    }

    /// The number of manifests above which the cache begins anew.
    private static let manifestsMax = 4_096

    private mutating func manifest(_ name: String) async throws -> Manifest {
        if let known = manifests[name] { return known }
        var found = try await read(name)
        if found.map(needsOtherKeys) ?? true {
            try await unlock()
            found = try await read(name)
        }
        guard let found, found.cluster == cluster else {
            throw BackupError(
                .damaged,
                "\(base)/\(name) is damaged, or needs another key: see `tenon backup verify`, "
                    + "and then run `tenon standby resync`")
        }
        if manifests.count >= Self.manifestsMax { manifests = [:] }
        manifests[name] = found
        return found
    }

    private func read(_ name: String) async throws -> Manifest? {
        try await target.read(name, from: 0, count: Manifest.bytesMax)
            .flatMap { Manifest.decoded($0, named: name) }
    }

    /// Whether a round names a new key, or has destroyed one that is still in memory.
    private func needsOtherKeys(_ round: Manifest) -> Bool {
        guard let target = target as? EncryptedTarget else { return false }
        return round.keyspaces.compactMap(\.key).contains { !target.has(KeyID($0)) }
            || target.keys.contains { round.destroyedKeyspaces.contains($0.keyspace) }
    }
}

/// The values of a backup at one version.
struct BackupState: Sendable {
    let version: Timestamp
    /// The round that describes the version.
    let round: Manifest
    let plans: [(keyspace: Manifest.Keyspace, plan: RestorePlan)]

    /// - Parameter choose: picks the version among those that can be restored.
    init(
        in target: any BackupTarget, choosing choose: ([ClosedRange<Timestamp>]) -> Timestamp?
    ) async throws {
        let catalog = try await Catalog.existing(.outline, in: target)
        guard let version = choose(catalog.windows()) else {
            throw BackupError(
                .target, "\(target) has no complete round of that time yet: see `tenon backup list`"
            )
        }
        let living = catalog.keyspaces(at: version)
        let rounds = try await catalog.excerpt(for: living.map(\.id), at: version, in: target)
        guard let round = rounds.manifest(at: version) else {
            throw catalog.missing(version, of: nil)
        }
        self.version = version
        self.round = round
        plans = try living.map { keyspace in
            guard let plan = RestorePlan(keyspace.id, at: version, in: rounds) else {
                throw BackupError(
                    .damaged,
                    "\(target) lacks a round of \(keyspace.name): see `tenon backup verify`")
            }
            return (keyspace, plan)
        }
    }
}
