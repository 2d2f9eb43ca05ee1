internal import FoundationEssentials
internal import Glibc
internal import NIOCore
internal import TenonCore
package import TenonSecurity

/// The folder of a cluster that this user has started with `tenon cluster start`.
package struct OwnCluster {
    /// The path of the folder.
    package let path: String
    private var usesTLS = true

    /// The cluster in the current folder; nil if there is none.
    package static var here: OwnCluster? { OwnCluster(path: "./.tenon") }

    /// Returns nil if the folder belongs to another user, or if every user can change it. Its owner
    /// could otherwise lead this user's data to another cluster.
    package init?(path: String) {
        let parts = ["", "/.", "/cluster.json", "/certs/.", "/certs/admin/."]
        let found = parts.compactMap { Self.status(of: path + $0) }
        let isOwn = found.allSatisfy {
            $0.st_uid == geteuid() && ($0.st_mode & S_IWOTH == 0 || $0.st_mode & S_IFMT == S_IFLNK)
        }
        guard isOwn, !found.isEmpty else { return nil }
        self.path = path
    }

    /// Finds the cluster that runs at one of the endpoints. Returns nil if an endpoint can be on
    /// another machine.
    package static func find(at endpoints: [Endpoint]) -> OwnCluster? {
        guard endpoints.allSatisfy(\.isLoopback) else { return nil }
        // The list of processes is never out of date, unlike a file with the started clusters.
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        for name in names where !endpoints.isEmpty && Int(name) != nil {
            if let cluster = cluster(ofProcess: "/proc/" + name, at: endpoints) { return cluster }
        }
        return nil
    }

    /// The certificates of the client `admin`; nil if the cluster has none.
    package var certificates: CertificateFolder? {
        let folder = CertificateFolder(path + "/certs/admin", of: .client)
        return folder.exists && usesTLS ? folder : nil
    }

    private static func cluster(ofProcess process: String, at endpoints: [Endpoint]) -> OwnCluster?
    {
        guard status(of: process)?.st_uid == geteuid(),
            // Foundation leaks 4 KiB for an empty file, such as the line of a kernel thread.
            let line = try? PrivateFile(path: process + "/cmdline").read().array
        else { return nil }
        let words = line.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
        func value(of option: String) -> String? { words.drop { $0 != option }.dropFirst().first }
        guard words.contains("serve"), let name = value(of: "--name"),
            let data = value(of: "--data"), data.hasPrefix("/"), data.hasSuffix("/\(name)/data"),
            let listen = try? Endpoint(value(of: "--listen") ?? ""),
            endpoints.contains(where: {
                $0.port == listen.port && [listen.host, "localhost"].contains($0.host)
            }),
            // Each network namespace has its own loopback addresses, and its own file `net/dev`.
            status(of: process + "/net/dev")?.st_ino == status(of: "/proc/self/net/dev")?.st_ino
        else { return nil }
        let folder = String(data.dropLast("/\(name)/data".count))
        guard status(of: folder + "/cluster.json") != nil else { return nil }
        var cluster = OwnCluster(path: folder)
        cluster?.usesTLS = !words.contains("--insecure")
        return cluster
    }

    private static func status(of path: String) -> stat? {
        var status = stat()
        return unsafe lstat(path, &status) == 0 ? status : nil
    }
}

extension Endpoint {
    /// Whether the endpoint is certainly on this machine.
    package var isLoopback: Bool {
        host == "localhost" || (try? SocketAddress(ipAddress: host, port: port))?.isLoopback == true
    }
}
