internal import Glibc
import TenonCore
import TenonSecurity

/// A file beside a founder's certificates, which says that the node has a data folder (Rule I1).
///
/// Certificates outside the data folder outlast the loss of its disk. Without the mark, founders
/// with unmounted disks would look like those of a new cluster. All calls block.
struct FoundingMark {
    private let certificates: String
    private let data: String
    private let file: PrivateFile

    /// Returns nil if the node cannot found a cluster without its disk.
    init?(_ settings: ServeSettings) {
        guard let certificates = settings.certificates, !settings.isJoining, !settings.isInsecure,
            CertificateFolder(certificates, of: .node).exists
        else { return nil }
        self.certificates = certificates
        data = settings.data
        file = CertificateFolder(certificates, of: .node).foundedFile
    }

    private var isWritable: Bool { unsafe access(certificates, W_OK) == 0 }

    /// Refuses an empty data folder, unless this is certainly the node's first start.
    func requireFirstStartIfEmpty() throws {
        guard try !PosixFileSystem().exists(data + "/node"), file.exists || !isWritable else {
            return
        }
        let doubt =
            file.exists
            ? "\(file.path) shows that this node had data"
            : "the read-only \(certificates) cannot show whether this node had data"
        throw ServerError(
            "\(data) is empty, and \(doubt): mount the node's disk, or join as a new node. To "
                + "found a new cluster, give --founding-wait 3s for one start", isFinal: true)
    }

    /// Writes the mark durably, unless the certificates are read-only.
    func set() throws(SecurityError) {
        guard !file.exists, isWritable else { return }
        try file.write("This node has a data directory, and founds no second cluster.\n")
    }
}
