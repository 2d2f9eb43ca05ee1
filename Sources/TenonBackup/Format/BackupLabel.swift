import FoundationEssentials
package import TenonCore
import TenonText

/// The file `backup.json`, which ties a target to one cluster.
package struct BackupLabel: Codable, Hashable, Sendable {
    static let name = "backup.json"
    /// The version of the format of all files.
    private static let currentFormat = 1

    private var format = BackupLabel.currentFormat
    /// The name of the backup's record in the directory.
    package var name: String
    @Stored package var cluster: ClusterID

    init(name: String, cluster: ClusterID) {
        self.name = name
        self.cluster = cluster
    }

    func write(to target: any BackupTarget) async throws {
        try await target.write(BackupLabel.name, Bytes(try JSONText.encode(self, pretty: true)))
    }

    /// Returns the label of a target; nil if the target has none.
    static func read(from target: any BackupTarget) async throws -> BackupLabel? {
        guard let bytes = try await target.read(name, from: 0, count: 4_096) else { return nil }
        guard let label = try? JSONDecoder().decode(BackupLabel.self, from: Data(bytes.array))
        else {
            throw BackupError(.damaged, "\(target)/\(name) is damaged: remove the file")
        }
        guard label.format == currentFormat else {
            throw BackupError(
                .refused, "\(target) has format \(label.format): install a newer tenon")
        }
        return label
    }
}
