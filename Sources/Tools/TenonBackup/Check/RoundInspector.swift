import TenonClient
import TenonCore

/// Finds damage in the files of single rounds (Rule B5).
struct RoundInspector: Sendable {
    typealias Damage = CheckState.Damage

    /// The number and the size of some files.
    struct Amount {
        var count = 0
        var bytes = 0
    }

    let catalog: Catalog
    let target: any BackupTarget

    /// The version of the last round, which is the time of all checks.
    var now: Timestamp { catalog.manifests.last?.through ?? .zero }

    /// Returns the files that a manifest names. Those of destroyed keyspaces have no key any more.
    ///
    /// - Parameter name: the name of the manifest.
    func files(of name: String) async throws -> Result<[StoredFile], Damage> {
        let round = Timestamp(inName: name) ?? .zero
        do {
            guard let bytes = try await target.read(name, from: 0, count: Manifest.bytesMax),
                let manifest = Manifest.decoded(bytes, named: name),
                manifest.cluster == catalog.cluster
            else { return .failure(lossOfManifest(at: round)) }
            let gone = catalog.destroyed
            let parts = manifest.parts.filter { !gone.contains($0.keyspace) }
            return .success([manifest.settings] + parts.flatMap(\.files))
        } catch let error as BackupError {
            return .failure(damage(from: error, in: nil, of: round))
        }
    }

    func lossOfManifest(at round: Timestamp) -> Damage {
        Damage(round: round, text: Catalog.problem(withRound: round, in: target), foundAt: now)
    }

    /// Reads a whole file. A file that cannot be read is as useless as a damaged one.
    func damage(in file: StoredFile, of round: Timestamp) async throws -> Damage? {
        do {
            _ = try await file.read(from: target)
            return nil
        } catch let error as BackupError {
            return damage(from: error, in: file.name, of: round)
        }
    }

    private func damage(from error: BackupError, in file: String?, of round: Timestamp) -> Damage {
        Damage(
            round: round, file: file, text: error.description, foundAt: now,
            isFailedRead: error.kind == .target ? true : nil)
    }

    /// Compares manifests with the list of files, and reads no file that is listed.
    ///
    /// - Returns: the amount of files, or the damage of the newest round that has any.
    func survey(_ names: ArraySlice<String>) async throws -> Result<Amount, Damage> {
        var (rest, amount) = (names, Amount())
        guard let first = names.first.flatMap(Timestamp.init(inName:)) else {
            return .success(amount)
        }
        let start = first.earlier(by: Manifest.settingsAgeMax)
        let listed = Set(
            try await target.list(StoredFile.folder, after: "\(StoredFile.folder)/\(start.padded)"))
        while !rest.isEmpty {
            let batch = Array(rest.suffix(Catalog.readsMax).reversed())
            rest.removeLast(batch.count)
            let results = try await batch.map(width: Catalog.readsMax) { try await files(of: $0) }
            for (name, result) in zip(batch, results) {
                guard case .success(let files) = result else { return result.map { _ in amount } }
                amount.count += files.count
                amount.bytes += files.reduce(0) { $0 + $1.bytes }
                // A list can be incomplete, so only a read proves a loss.
                for file in files where !listed.contains(file.name) {
                    let round = Timestamp(inName: name) ?? .zero
                    if let found = try await damage(in: file, of: round) { return .failure(found) }
                }
            }
        }
        return .success(amount)
    }

    /// Whether a known damage is gone, because its file is whole again, or no longer needed.
    ///
    /// - Parameter manifests: the list of the target's manifests.
    func isRepaired(_ known: Damage, among manifests: [String]) async throws -> Bool {
        guard let name = manifests.first(where: { Timestamp(inName: $0) == known.round }),
            case .success(let files) = try await files(of: name)
        else { return false }
        guard let file = files.first(where: { $0.name == known.file }) else { return true }
        return try await damage(in: file, of: known.round) == nil
    }
}

extension CheckState.Damage: Error {}

extension Catalog {
    /// The version of the oldest round that a restore of the last round needs.
    var firstNeeded: Timestamp {
        guard let last = manifests.last else { return .zero }
        let living = last.keyspaces.filter { $0.exists(at: last.through) }
        let chains = living.flatMap { coverages[$0.id]?.spans ?? [] }.compactMap(\.chain)
        // The first values of a new keyspace have the version of the round before their manifest.
        return chains.map { stretches[$0.base.manifest].first }.reduce(last.through, min)
    }

    /// The versions of the rounds that later rounds continue, but that have no manifest.
    var lostRounds: [Timestamp] {
        let known = Set((names + damaged).compactMap(Timestamp.init(inName:)))
        let first = known.min() ?? .zero
        let continued = manifests.flatMap(\.parts).compactMap(\.after?.wrappedValue)
        return Set(continued.filter { $0 > first && !known.contains($0) }).sorted()
    }

    static func problem(withRound round: Timestamp, in target: any BackupTarget) -> String {
        "\(target)/\(Manifest.folder)/\(round.padded)-*.json is damaged or missing"
    }

    /// Returns the names of the manifests from a version on.
    func names(from version: Timestamp) -> ArraySlice<String> {
        names.drop { Timestamp(inName: $0) ?? .zero < version }
    }
}
