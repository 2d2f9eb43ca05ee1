import TenonClient
package import TenonCore
import TenonText

/// The check of a backup, and the removal of old rounds.
extension Catalog {
    /// Reads all files, and compares them with their manifests and with the digests of the second
    /// replicas. Returns the problems.
    ///
    /// - Parameters:
    ///   - needsRules: whether a last round without access rules is a problem.
    ///   - progress: receives the number of rounds that are checked.
    package func verify(
        in target: any BackupTarget, needsRules: Bool = true, progress: (Int) -> Void = { _ in }
    ) async throws -> [String] {
        precondition(detail == .files, "a catalog with \(detail) names no files")
        var problems = damaged.map {
            lockedFiles.contains($0)
                ? "\(target)/\(problem(with: $0))"
                : "\(target)/\($0) is damaged, missing, or from another cluster"
        }
        problems += lostRounds.map { Catalog.problem(withRound: $0, in: target) }
        for start in stride(from: 0, to: rounds, by: Catalog.readsMax) {
            let batch = start..<min(start + Catalog.readsMax, rounds)
            problems += try await Array(batch).map(width: 4) {
                try await self.problems(ofRound: $0, in: target)
            }.joined()
            progress(batch.upperBound)
        }
        problems += try await AuditArchive(in: target).problems(through: checkState?.lastAuditFile)
        if let newest, windows().last?.upperBound != newest {
            problems.append("the last round cannot be restored: \(missing(newest, of: nil))")
        }
        guard problems.isEmpty, let last = manifests.last else { return problems }
        let settings = try await last.readSettings(from: target)
        guard settings.rules != nil || !needsRules else {
            return [
                "the last round has no access rules: give the agent the role auditor, or accept this "
                    + "with --without-access-rules"
            ]
        }
        do {
            try settings.requireRestorableRules(at: last.through.wallTime)
            return []
        } catch {
            return ["the access rules cannot be restored: \(error)"]
        }
    }

    private func problems(ofRound number: Int, in target: any BackupTarget) async throws -> [String]
    {
        var manifest = manifests[number]
        let gone = destroyed
        manifest.parts.removeAll { gone.contains($0.keyspace) }
        var problems = try await Catalog.problems(of: manifest.dataFiles, in: target).map(\.text)
        do {
            if number == 0 || manifests[number - 1].settings != manifest.settings {
                _ = try await manifest.readSettings(from: target)
            }
            for part in manifest.parts where problems.isEmpty {
                for notes in part.notes { _ = try await digest(of: notes, part.keys, in: target) }
                if try await digest(of: part.values, part.keys, in: target) != part.digest {
                    problems.append("\(target)/\(names[number]) has values that its replicas lack")
                }
            }
        } catch let error as BackupError where error.kind == .damaged {
            problems.append(error.description)
        }
        return problems
    }

    /// Returns a line for each file that is missing or damaged.
    static func problems(of files: [StoredFile], in target: any BackupTarget) async throws
        -> [FileProblem]
    {
        try await files.map(width: 4) { file -> FileProblem? in
            do {
                _ = try await file.read(from: target)
                return nil
            } catch let error as BackupError where error.kind == .damaged {
                return FileProblem(file: file, text: error.description)
            }
        }.compactMap(\.self)
    }

    private func digest(of files: [StoredFile], _ keys: KeyInterval, in target: any BackupTarget)
        async throws -> BackupDigest
    {
        let reader = RunReader(
            files, keys: keys, readBytes: StoredFile.bytesMax, in: target)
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
        guard let start = stretches.lastIndex(where: { $0.first <= oldest }) else { return 0 }
        let bases = manifests[start].keyspaces.flatMap {
            coverage(of: $0.id, upTo: oldest).spans.compactMap(\.chain?.base.manifest)
        }
        return stretches[..<bases.reduce(start, min)].reduce(0) { $0 + $1.rounds }
    }

    /// Throws if the last round may need a damaged or missing file. Old rounds may then be the only
    /// whole ones (Rule B5).
    package func requireWholeEnd(in target: any BackupTarget) async throws {
        var damage = checkState?.damage.flatMap { $0.round >= firstNeeded ? $0 : nil }
        let inspector = RoundInspector(catalog: self, target: target)
        if damage == nil,
            case .failure(let found) = try await inspector.survey(names(from: firstNeeded))
        {
            damage = found
        }
        guard let damage else { return }
        throw BackupError(
            .damaged,
            "\(damage.text), so no round was removed: let the agent make a full backup first")
    }

    /// Removes the oldest rounds, and the files that failed rounds have left before them.
    ///
    /// - Parameter count: a result of ``obsoleteRounds(keeping:)``.
    /// - Throws: ``BackupError`` if a remaining manifest with values is damaged. All rounds then
    ///   stay, and the catalog and the index are rebuilt from the manifests.
    package mutating func remove(rounds count: Int, from target: any BackupTarget) async throws {
        var start = 0
        let kept = stretches.firstIndex { stretch in
            defer { start += stretch.rounds }
            return start == count
        }
        guard let kept else {
            preconditionFailure("no stretch begins at round \(count) of \(rounds)")
        }
        guard count > 0 else { return }
        if let name = try await damagedBases(from: kept, in: target).first {
            let rebuilt = try await Catalog(detail, of: target, usesIndex: false)
            // A disk that is away looks like an empty folder.
            if rebuilt.label != nil {
                self = rebuilt
                try await writeIndex(to: target)
            }
            throw BackupError(
                .damaged,
                "\(target)/\(name) is damaged or missing, so no round was removed: "
                    + "run `tenon backup verify --from LOCATION`")
        }
        let first = stretches[kept].first
        func isOld(_ name: String) -> Bool { Timestamp(inName: name).map { $0 < first } ?? false }
        // The manifests go first, so that no manifest names a removed file.
        for name in try await target.list(Manifest.folder) where isOld(name) {
            try await target.remove(name)
        }
        forget(stretches: kept)
        let settings = Set(stretches.map(\.firstSettings))
        let old = try await target.list(StoredFile.folder).filter {
            isOld($0) && !settings.contains($0)
        }
        _ = try await old.map(width: Catalog.readsMax) { try await target.remove($0) }
    }
}

/// A damaged file of a backup.
struct FileProblem: Sendable {
    let file: StoredFile
    /// The damage, for the operator.
    let text: String
}
