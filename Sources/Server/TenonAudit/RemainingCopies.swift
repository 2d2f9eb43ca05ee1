package import TenonCore
import TenonText
package import TenonWire

/// The backups, keys and other keyspaces that may outlive a destruction, as sentences for its
/// certificate (Rule B4).
package struct RemainingCopies {
    /// The result of an attempt to remove wrapped keys from a backup.
    package enum Removal: Hashable, Sendable {
        case done
        case failed(reason: String)
    }

    private let id: KeyspaceID
    private let name: String
    private let directory: Directory
    private let allKeys: [KeyRecord]

    /// - Parameter keys: the records of all keys of backups.
    package init(of id: KeyspaceID, named name: String, in directory: Directory, keys: [KeyRecord])
    {
        (self.id, self.name, self.directory, allKeys) = (id, name, directory, keys)
    }

    private var custody: KeyCustody { directory.custody }
    private var keys: [KeyRecord] { allKeys.filter { $0.keyspace == id } }
    /// The generation of the destruction.
    private var generation: UInt64 {
        directory.encryption?.destructions.last { $0.keyspace == id }?.generation ?? .max
    }

    /// The places that may have wrapped keys of the keyspace.
    package var placesToClear: [BackupPlace] {
        custody.places.filter { !$0.recoveryKey.isEmpty && $0.clearedThrough < generation }
    }

    /// Returns all sentences.
    ///
    /// - Parameter removals: the result at each place that a command has tried.
    package func sentences(after removals: [BackupPlace: Removal]) -> [String] {
        wrappedKeys(removals) + otherKeyspaces + partner + backups + exports + agents + gaps
    }

    /// The keyspaces that share data with this one through restores, or that share only its name.
    package var otherKeyspaces: [String] {
        let sources = custody.origins.filter { $0.keyspace == id }.map(\.source)
        let own = KeyspaceSource(id, name: name, of: directory.cluster, in: "")
        let copies = custody.origins.filter { origin in
            (sources + [own]).contains {
                ($0.cluster, $0.keyspace) == (origin.source.cluster, origin.source.keyspace)
            }
        }
        var found: [KeyspaceID: (name: String, relation: String)] = [:]
        for other in directory.everyKeyspace(named: name, keys: allKeys) {
            found[other] = (name, "has the same name")
        }
        for copy in copies { found[copy.keyspace] = (copy.name, "is a restored copy of this data") }
        for source in sources where source.cluster == directory.cluster {
            found[source.keyspace] = (source.name, "is the origin of this data")
        }
        let local = found.filter {
            $0.key != id && directory.encryption?.isDestroyed($0.key) != true
        }
        return local.sorted { $0.key < $1.key }.map {
            "keyspace \($1.name) (number \($0)) with its backups, which \($1.relation): to end it too, "
                + "run `tenon keyspace destroy \($1.name) --number \($0)`"
        }
            + sources.filter { $0.cluster != directory.cluster }.map {
                "its origin, keyspace \($0.name) (number \($0.keyspace)) of cluster \($0.cluster), with "
                    + "its copies in that cluster, in \($0.location) and in its other backups: the "
                    + "exports and the recovery key of that cluster open them, so delete these backups"
            }
    }

    private func wrappedKeys(_ removals: [BackupPlace: Removal]) -> [String] {
        let failed = removals.filter { $0.value != .done }.keys
        let places = Set(placesToClear).union(failed).sorted { $0.agent < $1.agent }
        let unreached = places.compactMap { place -> String? in
            let subject = "wrapped keys in \(place.agent), which the recovery key opens"
            // An agent that fetched the keys before the destruction may still write them.
            if directory.backups.contains(where: { $0.agent == place.agent }) {
                return "\(subject): its agent confirms their removal in its next round"
            }
            guard case .failed(let reason) = removals[place] ?? .failed(reason: "not tried") else {
                return nil
            }
            return "\(subject): not reached (\(reason)), so run `tenon purge certify` where it is"
        }
        guard
            custody.recipient != nil || custody.places.contains(where: { !$0.recoveryKey.isEmpty })
        else { return unreached }
        return unreached + [
            "files keys/\(id)-* in copies, snapshots, freed blocks and older object versions of "
                + "backups: the recovery keys from before the destruction open them"
        ]
    }

    private var partner: [String] {
        guard let pairing = directory.pairing, pairing.role == .primary, pairing.isPaired else {
            return []
        }
        return [
            "its copy in the standby \(pairing.partner), and the files keys/\(id)-*-0-*, which the "
                + "key of the pair opens: the next round of the backup ends them, and `tenon keyspace "
                + "destroy \(name)` at \(pairing.partnerEndpoints) then certifies it"
        ]
    }

    private var backups: [String] {
        guard !keys.isEmpty else { return [] }
        let running = directory.backups.map { "the backup \($0.name) by \($0.agent)" }
        let ended = custody.places.map(\.agent).filter { agent in
            !directory.backups.contains { $0.agent == agent }
        }
        return (running + ended + ["ended backups"]).map {
            "encrypted files in \($0): only the keys that this list names open them"
        }
    }

    /// Counts each ordered export, because its file can exist without a confirmation.
    private var exports: [String] {
        guard let oldest = keys.map(\.generation).min() else { return [] }
        let ids = keys.map { "\($0.id)" }.joined(separator: ", ")
        // An export also gets the keys that are created in the minute after its order.
        return (directory.encryption?.exports ?? []).filter {
            $0.time.later(by: .seconds(60)).milliseconds >= oldest && $0.generation < generation
        }.map {
            "keys of its backups in the export by \($0.name) at \($0.time.secondsText): "
                + "delete the lines with the key IDs \(ids)"
        }
    }

    private var agents: [String] {
        guard !keys.isEmpty, let agents = directory.encryption?.agents else { return [] }
        return agents.filter { $0.generation < generation }.map {
            "keys of its backups with the agent \($0.name), since \($0.time.secondsText): "
                + "`tenon backup run` keeps them only in memory, so restart it"
        }
    }

    /// The limits of the cluster's own knowledge.
    private var gaps: [String] {
        var gaps = ["copies and origins from restores into other clusters, or by older releases"]
        if directory.epoch > .first {
            gaps.append(
                "exports, backups and restored copies that the cluster forgot in a recovery: delete "
                    + "the lines that begin with \(name)/\(id), and the files keys/\(id)-*")
        }
        if custody.hasForgotten || directory.encryption?.exports.count == EncryptionPlan.deedsMax {
            gaps.append("older exports, backups and restored copies: the cluster's lists are full")
        }
        if !directory.everyKeyspace(named: name, keys: allKeys).contains(id) {
            gaps.append(
                "all data of \(name), if its number was not \(id): the cluster no longer knows the name"
            )
        }
        return gaps
    }
}

extension Directory {
    /// Returns the present and the dropped keyspaces of users with a name, the newest one last.
    ///
    /// - Parameter keys: the records of all keys of backups.
    package func everyKeyspace(named name: String, keys: [KeyRecord]) -> [KeyspaceID] {
        var found = Set(keyspaces.filter { $0.name == name }.map(\.id))
        found.formUnion(keys.filter { $0.name == name }.map(\.keyspace))
        found.formUnion(custody.dropped.filter { $0.name == name }.map(\.keyspace))
        return found.filter { !$0.isSystem }.sorted()
    }
}
