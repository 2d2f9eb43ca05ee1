internal import FoundationEssentials
package import TenonSecurity

extension TenonClient.Configuration {
    /// The folder of the client `admin` after `tenon cluster start`.
    private static let localFolder = "./.tenon/certs/admin"

    /// The folder with the client's certificates; nil if the client uses no TLS.
    package var certificateFolder: CertificateFolder? {
        guard !isInsecure else { return nil }
        let named = certificates ?? ProcessInfo.processInfo.environment["TENON_CERTS"]
        if let named, !named.isEmpty { return CertificateFolder(named) }
        let local = CertificateFolder(Self.localFolder, of: .client)
        return local.exists ? local : nil
    }
}

/// The certificates of a client, which follow the files in their folder.
struct ClientCertificates {
    private let folder: CertificateFolder
    private(set) var credentials: Credentials

    /// - Throws: ``TenonError/Kind/invalid`` if the files cannot be used.
    init(in folder: CertificateFolder) throws(TenonError) {
        self.folder = folder
        do {
            credentials = try folder.load()
        } catch {
            throw TenonError(
                .invalid, .notApplied,
                "\(error); name a folder from `tenon cert client` in --certs or TENON_CERTS")
        }
    }

    /// Reads the files again, and returns whether they have changed.
    ///
    /// Files that are half written or unreadable change nothing. If the old certificate then
    /// expires, the error of each call says so.
    mutating func reload() -> Bool {
        guard let found = try? folder.load(), !found.equals(credentials) else { return false }
        credentials = found
        return true
    }
}
