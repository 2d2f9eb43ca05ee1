package import TenonCore

/// The check of a backup, and the removal of old rounds.
extension Catalog {
    /// Reads all files, and compares them with their manifests and with the digests of the second
    /// replicas. Returns the problems.
    ///
    /// - Parameter progress: receives the number of rounds that are checked.
    package func verify(in target: any BackupTarget, progress: (Int) -> Void = { _ in })
        async throws -> [String]
    {
        var problems = damaged.map { "\(target)/\($0) is damaged, or from another cluster" }
        var settings: Set<StoredFile> = []
        for (number, manifest) in manifests.enumerated() {
            let isNew = settings.insert(manifest.settings).inserted
            let found = try await Catalog.problems(
                of: manifest.dataFiles + (isNew ? [manifest.settings] : []), in: target)
            problems += found
            for part in manifest.parts where found.isEmpty {
                guard try await digest(of: part, in: target) != part.digest else { continue }
                problems.append("\(target)/\(names[number]) has values that its replicas lack")
            }
            progress(number + 1)
        }
        if let newest, windows().last?.upperBound != newest {
            problems.append("the last round cannot be restored: \(missing(newest, of: nil))")
        }
        return problems
    }

    /// Returns a line for each file that is missing or damaged.
    static func problems(of files: [StoredFile], in target: any BackupTarget) async throws
        -> [String]
    {
        try await files.map(width: 4) { file -> String? in
            do {
                _ = try await file.read(from: target)
                return nil
            } catch let error as BackupError where error.kind == .damaged {
                return error.description
            }
        }.compactMap(\.self)
    }

    private func digest(of part: Part, in target: any BackupTarget) async throws -> BackupDigest {
        let reader = RunReader(
            part.values, keys: part.keys, readBytes: StoredFile.bytesMax, in: target)
        var digest = BackupDigest()
        try await reader.advance()
        while let item = reader.current {
            digest.add(item)
            try await reader.advance()
        }
        return digest
    }

    /// Returns the number of old rounds that no restore within `span` of the last round needs.
    package func obsoleteRounds(keeping span: TimeSpan) -> Int {
        // The newest version that can be restored always stays, even if later rounds have a gap.
        guard let complete = windows().last?.upperBound else { return 0 }
        let oldest = complete.earlier(by: span)
        guard let start = manifests.lastIndex(where: { $0.through <= oldest }) else { return 0 }
        let bases = manifests[start].keyspaces.flatMap {
            coverage(of: $0.id, upTo: oldest).spans.compactMap(\.chain?.base.manifest)
        }
        return min(start, bases.min() ?? start)
    }

    /// Removes the oldest rounds, and the files that failed rounds have left before them.
    package mutating func remove(rounds count: Int, from target: any BackupTarget) async throws {
        precondition(count < manifests.count, "\(count) of \(manifests.count) rounds are removed")
        guard count > 0 else { return }
        var rest = Catalog(label: label)
        for place in count..<manifests.count { rest.append(manifests[place], named: names[place]) }
        let first = manifests[count].through
        func isOld(_ name: String) -> Bool { Timestamp(inName: name).map { $0 < first } ?? false }
        // The manifests go first, so that no manifest names a removed file.
        for name in try await target.list(Manifest.folder) where isOld(name) {
            try await target.remove(name)
        }
        self = rest
        let settings = Set(manifests.map(\.settings.name))
        let old = try await target.list(StoredFile.folder).filter {
            isOld($0) && !settings.contains($0)
        }
        _ = try await old.map(width: Catalog.readsMax) { try await target.remove($0) }
    }
}
