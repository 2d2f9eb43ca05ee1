import FoundationEssentials
package import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// The description of a round, as the JSON file `manifests/THROUGH-SHA256.json`. Files that no
/// manifest names do not count.
package struct Manifest: Codable, Hashable, Sendable {
    /// A keyspace that existed at the start of the round.
    package struct Keyspace: Codable, Hashable, Sendable {
        /// The number, which no later keyspace of the same name has.
        @Stored package var id: KeyspaceID
        package var name: String
        /// The version from which the keyspace is dropped; nil if it is not dropped.
        var droppedAt: Stored<Timestamp>?
        /// The ID of the key of the keyspace's newest files; nil if it has no encrypted file.
        var key: UInt32?
        /// The keyspaces from which restores have copied its data; nil if there are none.
        var sources: [Source]?

        func exists(at version: Timestamp) -> Bool { version < droppedAt?.wrappedValue ?? .newest }
    }

    /// A ``KeyspaceSource``, which a restore passes on to its cluster (Rule B4).
    struct Source: Codable, Hashable, Sendable {
        @Stored private var cluster: ClusterID
        @Stored private var keyspace: KeyspaceID
        private var name: String
        private var location: String

        init(_ source: KeyspaceSource) {
            cluster = source.cluster
            keyspace = source.keyspace
            (name, location) = (source.name, source.location)
        }

        var value: KeyspaceSource {
            KeyspaceSource(keyspace, name: name, of: cluster, in: location)
        }
    }

    static let folder = "manifests"
    /// The largest manifest, in bytes.
    static let bytesMax = 64 << 20
    /// The longest time for which rounds share a file with settings.
    static let settingsAgeMax = TimeSpan.seconds(3_600)

    var release = Release.version
    @Stored var cluster: ClusterID
    /// The epoch of the cluster. After a recovery, changes do not continue earlier parts (Rule C10).
    @Stored var epoch: Epoch
    /// The version at which the round has read the cluster.
    @Stored package var through: Timestamp
    package var keyspaces: [Keyspace]
    /// The file with the ``ClusterSettings``, which may be from an earlier round.
    var settings: StoredFile
    /// The parts, in the order in which they build on each other.
    var parts: [Part]
    /// The keyspaces of earlier rounds that were destroyed with their keys; nil if there are none.
    var destroyed: [Stored<KeyspaceID>]?
    /// Whether ``Keyspace/key`` is filled in; nil in plain backups, and from older agents.
    var namesKeys: Bool?
    /// The name of the manifest before this one, which spares a follower the list of all; nil
    /// unless the cluster has a partner.
    var previous: String?

    var destroyedKeyspaces: Set<KeyspaceID> { Set((destroyed ?? []).map(\.wrappedValue)) }

    /// The files of all parts.
    var dataFiles: [StoredFile] { parts.flatMap(\.files) }

    /// Whether all ranges, versions and names of files are possible.
    var isValid: Bool { parts.allSatisfy { $0.isValid(in: self) } && settings.isValid }

    /// Reads the keyspaces and the access rules of the round.
    func readSettings(from target: any BackupTarget) async throws -> ClusterSettings {
        let bytes = try await settings.read(from: target)
        guard let content = try? ClusterSettings(decoding: bytes) else {
            throw BackupError(
                .damaged, "\(target)/\(settings.name) is malformed: try tenon \(release)")
        }
        return content
    }

    /// Returns the name and the content of the manifest's file.
    func encoded() throws -> (name: String, bytes: Bytes) {
        let bytes = Bytes(try JSONText.encode(self, pretty: true))
        return ("\(Manifest.folder)/\(through.padded)-\(bytes.sha256.hexadecimalText).json", bytes)
    }

    /// Reads the file `name`. Returns nil if the name does not fit the content.
    static func decoded(_ bytes: Bytes, named name: String) -> Manifest? {
        guard name.hasSuffix("-\(bytes.sha256.hexadecimalText).json"),
            let manifest = try? JSONDecoder().decode(Manifest.self, from: Data(bytes.array)),
            Timestamp(inName: name) == manifest.through, manifest.isValid
        else { return nil }
        return manifest
    }
}

/// The values or the changes of a range of keys.
///
/// Its files may contain items beyond the range, from a tablet that stopped answering. These items
/// do not count.
struct Part: Codable, Hashable, Sendable {
    @Stored var keyspace: KeyspaceID
    @Stored var keys: KeyInterval
    /// The part has all changes above this version. If nil, it has the values at ``through``.
    var after: Stored<Timestamp>?
    @Stored var through: Timestamp
    /// The digest of the ``values``, as a second replica has computed it.
    @Stored var digest: BackupDigest
    /// Puts and deletes, in the order of keys.
    var values: [StoredFile]
    /// Expiries and deletions of ranges. Each list is in the order of keys.
    var notes: [[StoredFile]]

    var files: [StoredFile] { values + notes.joined() }
    /// Whether the part contains values, on which later changes can build.
    var isBase: Bool { after == nil }

    fileprivate func isValid(in manifest: Manifest) -> Bool {
        !keys.isEmpty && through <= manifest.through && files.allSatisfy(\.isValid)
    }
}

/// A file of a round: `data/THROUGH-RUN-NUMBER`.
struct StoredFile: Codable, Hashable, Sendable {
    static let folder = "data"
    /// The largest file, in bytes.
    static let bytesMax = 64 << 20

    var name: String
    var bytes: Int
    var sha256: String

    /// Whether the name stays inside the backup, and the size is within its bound.
    fileprivate var isValid: Bool {
        name.hasPrefix(StoredFile.folder + "/") && (1...StoredFile.bytesMax).contains(bytes)
            && Limits.isName(String(name.dropFirst(StoredFile.folder.count + 1)))
    }

    /// Reads the whole file, and checks its digest.
    func read(from target: any BackupTarget) async throws -> Bytes {
        guard let content = try await target.read(name, from: 0, count: bytes + 1) else {
            throw BackupError(.damaged, "\(target)/\(name) is missing")
        }
        guard content.sha256.hexadecimalText == sha256 else {
            throw BackupError(.damaged, "\(target)/\(name) is damaged, or from another backup")
        }
        return content
    }
}

extension UInt64 {
    /// The number in 20 digits, so that names are in the order of numbers.
    var padded: String {
        let digits = String(self)
        return String(repeating: "0", count: 20 - digits.count) + digits
    }
}

extension Timestamp {
    /// The version as a part of a name.
    var padded: String { rawValue.padded }

    /// Reads the version of the round from the name of a manifest or a data file.
    init?(inName name: String) {
        guard let digits = name.split(separator: "/").last?.split(separator: "-").first,
            digits.count == 20, let number = UInt64(digits), number < Limits.numberBound
        else { return nil }
        self.init(number)
    }
}
