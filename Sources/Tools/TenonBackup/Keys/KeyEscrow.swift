import TenonClient
import TenonCore
import TenonKeys
import TenonWire

/// Keeps the wrapped keys of a backup equal to the keys of its cluster (Rules B3, B4).
///
/// The agent calls ``update(_:for:in:of:)`` before each round, so no file precedes its wrapped key.
struct KeyEscrow {
    private let host: String
    /// The files that this agent has written or read since ``checkAgain()``.
    private var whole: Set<WrappedKeyFile.Name> = []
    /// The step after which a stored key opens the next round; nil if one opens it already.
    private(set) var remedy: String?
    /// Whether stored keys may open only older rounds, so that these rounds must stay.
    private(set) var sparesOldRounds = false
    /// The removals that have failed in the last update. A store that forbids them stops no round.
    private(set) var problems: [String] = []

    init(host: String) { self.host = host }

    /// Lets the next update read all wrapped keys, and replace the damaged ones.
    mutating func checkAgain() { whole = [] }

    /// - Parameter target: the target without encryption.
    mutating func update(
        _ keys: [KeyRecord], for directory: Directory, in target: any BackupTarget,
        of source: any BackupSource
    ) async throws {
        let all = try await target.wrappedKeyNames()
        let found = all.filter { !$0.isForPartner }
        // After a recovery, the cluster can have a former recovery key, which may be gone or exposed.
        let known = directory.custody.recipient
        let forgotten = found.filter { $0.generation > known?.generation ?? 0 }
            .max { $0.generation < $1.generation }
            .flatMap { $0.fingerprint == known?.fingerprint ? nil : $0.fingerprint }
        let recipient = forgotten == nil ? known : nil
        var place = BackupPlace(host: host, location: "\(target)")
        place.recoveryKey = forgotten ?? recipient?.fingerprint ?? ""
        var recorded = directory.custody.places.first { $0.agent == place.agent }
        // A certificate of destruction must not miss a place, so the record precedes the files.
        if recorded?.recoveryKey != place.recoveryKey {
            try await record(place, in: directory, target, source)
            recorded = place
        }
        problems = []
        let partner = directory.pairing?.recipient
        let ended = all.filter {
            directory.hasDestroyed($0.keyspace)
                || $0.isForPartner && $0.fingerprint != partner?.fingerprint
        }
        await remove(ended, from: target)
        if let partner { try await wrap(keys, for: partner, besides: all, in: target) }
        let last = directory.encryption?.destructions.last?.generation
        place.clearedThrough = (problems.isEmpty ? last : recorded?.clearedThrough) ?? 0
        if let recipient {
            try await wrap(keys, for: recipient, besides: all, in: target)
            // A destruction may have cleared this place just before these files were written.
            let present = try await source.describe(notBefore: .zero)
            await remove(whole.filter { present.hasDestroyed($0.keyspace) }, from: target)
            // A mislaid new key must not make held rounds unreadable (Rule H1).
            if present.safeguards.keyspaces.allSatisfy(\.holds.isEmpty) {
                // A key that the cluster has lost in a recovery keeps its only file.
                let replaced = Set(keys.map(\.id))
                let former = found.filter { $0.generation < recipient.generation }
                await remove(former.filter { replaced.contains($0.key) }, from: target)
            }
            place.generation = keys.map(\.generation).max() ?? 0
            place.lastKeyspace = keys.map(\.keyspace).filter { !$0.isSystem }.max() ?? .directory
        }
        if place != recorded { try await record(place, in: directory, target, source) }

        let isOpened = recipient != nil || keys.allSatisfy(\.isExported)
        remedy = isOpened ? nil : Self.remedy(forgotten: forgotten)
        // A recovery can also make the cluster forget an export.
        let mayBeStored = keys.contains(where: \.isExported) || directory.epoch > .first
        sparesOldRounds =
            !isOpened && (mayBeStored || !found.isEmpty) && !isPlanted(.pruningIgnoresExports)
    }

    private static func remedy(forgotten: String?) -> String {
        forgotten.map {
            "the cluster has forgotten recovery key \($0), so run `tenon key recovery set FILE` with it"
        } ?? "run `tenon key recovery create --out FILE` once, or `tenon key export --out FILE`"
    }

    private func record(
        _ place: BackupPlace, in directory: Directory, _ target: any BackupTarget,
        _ source: any BackupSource
    ) async throws {
        // A disk that is away looks like a backup without wrapped keys.
        guard try await BackupLabel.read(from: target) != nil else {
            throw BackupError(.target, "\(target)/\(BackupLabel.name) is missing: check the target")
        }
        try await source.note(place)
    }

    private mutating func wrap(
        _ keys: [KeyRecord], for recipient: RecoveryRecipient,
        besides found: [WrappedKeyFile.Name], in target: any BackupTarget
    ) async throws {
        guard found.isEmpty || !isPlanted(.laterKeysNotWrapped) else { return }
        let listed = Set(found)
        whole = whole.filter { $0.fingerprint != recipient.fingerprint || listed.contains($0) }
        let due = keys.filter { !whole.contains(.init(of: $0, for: recipient)) }
        let checked = try await due.map(width: Catalog.readsMax) { key in
            let name = WrappedKeyFile.Name(of: key, for: recipient)
            if listed.contains(name), try await target.wrappedKey(name) != nil { return name }
            try await WrappedKeyFile(rsaOAEP: recipient.wrap(key)).write(to: target, as: name.path)
            return name
        }
        whole.formUnion(checked)
    }

    private mutating func remove(_ names: [WrappedKeyFile.Name], from target: any BackupTarget)
        async
    {
        guard !isPlanted(.wrappedKeysOutliveDestruction) else { return }
        whole.subtract(names)
        do {
            for name in names { try await target.remove(name.path) }
        } catch {
            problems.append("a destroyed or replaced key stays in the backup: \(error)")
        }
    }
}
