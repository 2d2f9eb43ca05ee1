import FoundationEssentials
import TenonCore
import TenonSecurity
import TenonText

/// A file that the agent replaces, so that its name cannot contain its digest. The first line has
/// the SHA-256 of the rest, which is JSON.
protocol SealedFile: Codable, Sendable {
    static var name: String { get }
}

extension SealedFile {
    private static var sealBytes: Int { 65 }

    private static func seal(of content: Bytes) -> Bytes {
        Bytes(content.sha256.hexadecimalText + "\n")
    }

    func write(to target: any BackupTarget, as name: String = Self.name) async throws {
        let content = Bytes(try JSONText.encode(self, pretty: false))
        guard Self.sealBytes + content.count <= Manifest.bytesMax else {
            throw BackupError(.target, "\(target)/\(name) is too large: give a shorter --keep")
        }
        try await target.write(name, Bytes(Self.seal(of: content).array + content.array))
    }

    /// Returns nil if the file is missing or damaged. Adds the name of a damaged file to `damaged`.
    static func read(
        _ name: String = Self.name, from target: any BackupTarget, damaged: inout [String]
    ) async throws -> Self? {
        guard let bytes = try await target.read(name, from: 0, count: Manifest.bytesMax) else {
            return nil
        }
        let content = bytes[min(sealBytes, bytes.count)..<bytes.count]
        guard bytes.starts(with: seal(of: content)),
            let value = try? JSONDecoder().decode(Self.self, from: Data(content.array))
        else {
            damaged.append(name)
            return nil
        }
        return value
    }
}

/// The file `newest`. It shows the end of the backup without a list, so a short list is noticed.
struct NewestRound: SealedFile {
    static let name = "newest"

    /// The name of the manifest.
    var manifest: String
}

/// The file `index`. It only saves reads: a stretch counts while the list has exactly its manifests.
struct RoundIndex: SealedFile {
    static let name = "index"

    var stretches: [Stretch]
}
