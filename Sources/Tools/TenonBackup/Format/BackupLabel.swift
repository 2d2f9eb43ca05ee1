import FoundationEssentials
package import TenonCore
import TenonText

/// The file `backup.json`, which ties a target to one cluster.
package struct BackupLabel: Codable, Hashable, Sendable {
    static let name = "backup.json"
    /// The version of the format of all files.
    private static let plainFormat = 1
    private static let encryptedFormat = 2

    private var format = BackupLabel.plainFormat
    /// The name of the backup's record in the directory.
    package var name: String
    @Stored package var cluster: ClusterID
    /// The name and the cluster in a box, as base64. It tells wrong keys from damaged files.
    private var proof: String?

    /// Whether all other files are encrypted.
    package var isEncrypted: Bool { format == BackupLabel.encryptedFormat }
    private var provenText: Bytes { Bytes("\(name) \(cluster)") }

    init(name: String, cluster: ClusterID) {
        self.name = name
        self.cluster = cluster
    }

    func write(to target: any BackupTarget) async throws {
        var label = self
        if let target = target as? EncryptedTarget {
            label.format = BackupLabel.encryptedFormat
            label.proof = Base64.encode(Bytes(try target.seal(provenText, 0, of: BackupLabel.name)))
        }
        try await target.write(BackupLabel.name, label.encoded())
    }

    /// An encrypted backup has only one spelling of its label, so that each changed byte shows.
    private func encoded() throws -> Bytes {
        Bytes(try JSONText.encode(self, pretty: !isEncrypted))
    }

    /// Throws unless `target` has the key with which the backup began.
    func requireKeys(of target: EncryptedTarget) throws {
        do throws(KeyError) {
            let box = Base64.decode(proof ?? "") ?? Bytes()
            guard Bytes(try target.open(box, 0, of: BackupLabel.name)) == provenText,
                Base64.encode(box) == proof
            else {
                throw .tampered
            }
        } catch {
            let remedy = error == .tampered ? ", or remove the file if it is damaged" : ""
            throw BackupError(
                .refused,
                "\(target)/\(BackupLabel.name): \(error); give the recovery key or the newest key "
                    + "export of cluster \(cluster)" + remedy)
        }
    }

    /// Returns the label of a target; nil if the target has none.
    static func read(from target: any BackupTarget) async throws -> BackupLabel? {
        guard let bytes = try await target.read(name, from: 0, count: 4_096) else { return nil }
        guard let label = try? JSONDecoder().decode(BackupLabel.self, from: Data(bytes.array)),
            try !label.isEncrypted || label.encoded() == bytes
        else {
            throw BackupError(.damaged, "\(target)/\(name) is damaged: remove the file")
        }
        guard label.format == plainFormat || label.isEncrypted else {
            throw BackupError(
                .refused, "\(target) has format \(label.format): install a newer tenon")
        }
        return label
    }
}
