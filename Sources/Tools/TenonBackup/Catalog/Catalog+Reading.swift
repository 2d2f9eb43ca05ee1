import TenonClient
import TenonCore

/// The reading of a catalog from its target.
extension Catalog {
    /// The most manifests that are in memory before they are added.
    private static let batchMax = 1_024

    /// Reads the catalog of a target. An outline needs only the manifests that the index lacks.
    package init(_ detail: Detail = .files, of target: any BackupTarget) async throws {
        try await self.init(detail, of: target, usesIndex: detail == .outline)
    }

    init(_ detail: Detail, of target: any BackupTarget, usesIndex: Bool) async throws {
        self.init(detail, label: try await BackupLabel.read(from: target))
        // These files come before the list, because an agent may add a round meanwhile.
        let newest = try await NewestRound.read(from: target, damaged: &damaged)
        let index = try await RoundIndex.read(from: target, damaged: &damaged)
        let checks = try await CheckState.read(from: target, damaged: &damaged)
        checkState = checks
        let listed = try await target.list(Manifest.folder).filter {
            $0.hasSuffix(".json") && Timestamp(inName: $0) != nil
        }
        let named = [newest?.manifest, checks?.lastManifest].compactMap(\.self)
        if let name = named.max(), name > listed.last ?? "" {
            try await noteUnlisted(name, in: target)
        }
        var rest = listed[...]
        for stretch in index?.stretches ?? [] where usesIndex && accepts(stretch.manifest) {
            let before = rest.prefix { Timestamp(inName: $0) ?? .zero < stretch.first }
            let following = rest.dropFirst(before.count)
            guard stretch.begins(following) else { continue }
            try await read(before, from: target)
            noteKeys(of: stretch.manifest, in: target)
            append(stretch, names: following.prefix(stretch.rounds))
            rest = following.dropFirst(stretch.rounds)
        }
        try await read(rest, from: target)
        lockedFiles = (target as? EncryptedTarget)?.lockedFiles ?? []
    }

    /// Reads a target that must contain a backup.
    package static func existing(_ detail: Detail, in target: any BackupTarget) async throws
        -> Catalog
    {
        let catalog = try await Catalog(detail, of: target)
        guard catalog.newest != nil else {
            throw BackupError(.refused, "\(target) contains no backup: check the location")
        }
        return catalog
    }

    /// Returns a catalog with the files of the rounds that restore `keyspaces` at `version`.
    ///
    /// - Parameter end: a version up to which the caller also needs the later rounds.
    func excerpt(
        for keyspaces: [KeyspaceID], at version: Timestamp, through end: Timestamp = .zero,
        in target: any BackupTarget
    ) async throws -> Catalog {
        let parts = keyspaces.flatMap { RestorePlan($0, at: version, in: self)?.parts ?? [] }
        let starts = parts.map { stretches[$0.id.manifest].first }
        let (first, last) = (starts.reduce(version, min), starts.reduce(max(version, end), max))
        let following = names.drop { Timestamp(inName: $0) ?? .zero < first }
        let inside = following.prefix { Timestamp(inName: $0) ?? .zero < last }
        var excerpt = Catalog(.files, label: label)
        try await excerpt.read(following.prefix(inside.count + 1), from: target)
        return excerpt
    }

    /// Reads the manifests with values from a stretch on. Returns the names of the damaged ones.
    func damagedBases(from start: Int, in target: any BackupTarget) async throws -> [String] {
        let bases = stretches[start...].filter { $0.manifest.parts.contains(where: \.isBase) }
        let versions = Set(bases.map(\.first))
        let wanted = names.filter { Timestamp(inName: $0).map(versions.contains) ?? false }
        var found = Catalog(.outline, label: label)
        try await found.read(wanted[...], from: target)
        return found.damaged
    }

    /// Handles a newest manifest that the list lacks.
    private mutating func noteUnlisted(_ name: String, in target: any BackupTarget) async throws {
        guard Timestamp(inName: name) != nil,
            name.split(separator: "/").dropLast() == [Manifest.folder[...]]
        else {
            return damaged.append(NewestRound.name)
        }
        guard try await target.read(name, from: 0, count: 1) == nil else {
            throw BackupError(
                .target,
                "the list of \(target) lacks the newest round, although \(name) exists: try again, "
                    + "or check the store")
        }
        damaged.append(name)
    }

    private mutating func read(_ names: ArraySlice<String>, from target: any BackupTarget)
        async throws
    {
        for start in stride(from: names.startIndex, to: names.endIndex, by: Catalog.batchMax) {
            let batch = Array(names[start...].prefix(Catalog.batchMax))
            let manifests = try await batch.map(width: Catalog.readsMax) { name in
                var manifest = try await target.read(name, from: 0, count: Manifest.bytesMax)
                    .flatMap { Manifest.decoded($0, named: name) }
                if let target = target as? EncryptedTarget, manifest?.namesKeys != true {
                    try await manifest?.nameKeys { try await target.key(of: $1.name) }
                }
                return manifest
            }
            for (name, manifest) in zip(batch, manifests) {
                if let manifest, accepts(manifest) {
                    noteKeys(of: manifest, in: target)
                    append(manifest, named: name)
                } else {
                    damaged.append(name)
                }
            }
        }
    }

    private func accepts(_ manifest: Manifest) -> Bool {
        manifest.cluster == cluster ?? manifest.cluster
    }
}
