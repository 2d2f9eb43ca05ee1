import TenonSecurity
import TenonCore
import TenonDataDirectory
import TenonNode
import TenonNodeSettings
package import TenonWire

/// The data folder of a node that joins a cluster, before the node serves.
///
/// The folder gets a random ID before the node asks to join. If the answer is lost, the node asks
/// again with this ID, and the directory keeps the node number of the first request (Rule I1).
package struct JoiningFolder {
    private var folder: DataDirectory
    private let settings: ServeSettings

    /// Opens the data folder that the settings name, or creates the folder. The folder is locked
    /// while this value exists.
    ///
    /// - Throws: ``ServerError`` if the folder is damaged, in use, or belongs to another node.
    package init(_ settings: ServeSettings) throws(ServerError) {
        self.settings = settings
        var generator = SystemRandomNumberGenerator()
        do throws(FolderError) {
            folder = try DataDirectory.open(
                fileSystem: PosixFileSystem(), directory: settings.data,
                configuration: settings.nodeConfiguration, generator: &generator)
        } catch {
            throw ServerError(error)
        }
    }

    /// Whether the node has already joined a cluster.
    package var isMember: Bool { folder.identity.cluster != .none }

    /// Saves the certificates of the join token, and returns the addresses of the cluster.
    package func prepare() throws(ServerError) -> [String] {
        let certificates = CertificateFolder(settings.certificateFolder, of: .node)
        var endpoints = settings.join?.split(separator: ",").map(String.init)
        do throws(SecurityError) {
            if let token = try settings.readJoinToken() {
                try certificates.invitedSerialFile.write(
                    Bytes("\(token.credentials.certificate.serial)"))
                try certificates.save(token.credentials)
                endpoints = endpoints ?? token.endpoints
            }
        } catch {
            throw ServerError("--join-token: \(error)", isFinal: true)
        }
        guard settings.isInsecure || certificates.exists else {
            throw ServerError(
                "a new node needs --join-token: get one with `tenon node invite \(settings.name)`",
                isFinal: true)
        }
        return endpoints ?? []
    }

    /// The request to the directory to add this node.
    package var order: DirectoryOrder {
        .join(
            name: settings.name, address: settings.nodeConfiguration.address,
            locality: settings.locality, folder: folder.identity.folder,
            isWitness: settings.isWitness)
    }

    /// Throws unless this program can run in the cluster of `directory` (Rule U1).
    package func requireLogic(of directory: Directory) throws(ServerError) {
        // A founder that has only its `--cluster` list does not know the cluster version yet.
        guard directory.version > .zero else { return }
        let needed = directory.logic.required
        let known = settings.nodeConfiguration.clusterVersions
        guard known.contains(needed) else {
            throw ServerError("the cluster has \(needed.remedy(for: known))", isFinal: true)
        }
    }

    /// Creates the folder's keys if the cluster of `directory` is encrypted.
    package mutating func prepareKeys(for directory: Directory) throws(ServerError) {
        do throws(FolderError) {
            try folder.prepareKeys(for: directory, settings.nodeConfiguration.keyProvider)
        } catch {
            throw ServerError(error)
        }
    }

    /// Returns the node's record in `directory`; nil if the directory does not list the node.
    package func record(in directory: Directory) -> Directory.Node? {
        directory.nodes.first { $0.folder == folder.identity.folder }
    }

    /// Saves that this is the folder of node `node`. The folder is durable on return.
    package mutating func join(
        as node: Directory.Node, _ directory: Directory
    ) throws(ServerError) {
        do throws(FileError) {
            try folder.join(as: node.id, directory)
        } catch {
            throw ServerError("\(error)")
        }
    }
}
