internal import FoundationEssentials
internal import Glibc
import TenonAuthority
package import TenonClient
import TenonSecurity
import TenonWire

/// A local cluster with its standby in `DIR/standby`. Each has an agent, which writes `backup` in its
/// folder, and a follower. The names `first` and `second` stay when the roles change.
package struct LocalPair: Sendable {
    /// The principal of the followers.
    private static let follower = "standby"

    package let first: LocalCluster
    package let second: LocalCluster

    package var clusters: [LocalCluster] { [first, second] }
    /// The key of the followers, which only encrypted clusters have.
    private var keyFile: String { first.directory + "/standby.key" }

    package static func standbyFolder(of directory: String) -> String { directory + "/standby" }

    /// Returns nil unless the cluster has a standby.
    package init?(of first: LocalCluster) {
        guard
            var second = try? LocalCluster.open(directory: Self.standbyFolder(of: first.directory))
        else { return nil }
        second.program = first.program
        self.first = first
        self.second = second
    }

    /// Starts the standby of a running cluster, unless it runs. A new one shares the CA.
    package init(startingBeside first: LocalCluster, as request: LocalCluster.Request) async throws
    {
        self.first = first
        let folder = Self.standbyFolder(of: first.directory)
        if !first.layout.isInsecure, !LocalFile.exists(folder + "/certs") {
            try Self.shareAuthority(of: first, with: folder)
        }
        if LocalCluster.runs(in: folder), let pair = LocalPair(of: first) {
            second = pair.second
        } else {
            second = try await LocalCluster.start(directory: folder, as: request)
        }
    }

    private static func shareAuthority(of first: LocalCluster, with folder: String) throws {
        let source = first.authority.path
        try first.authority.issueFolder(for: .client(follower), in: source + "/" + follower)
        try LocalFile.makeFolder(folder)
        try FileManager.default.copyItem(atPath: source, toPath: folder + "/certs")
        for name in first.nodeNames { try LocalFile.remove(folder + "/certs/" + name) }
    }

    /// Pairs the clusters, unless they have had a partner. Starts the services that do not run, and
    /// waits until the standby has a whole copy.
    package func serve() async throws {
        let directory = try await first.withClient { try await $0.describeAtLeader() }
        if directory.pairing == nil { try await create(isEncrypted: directory.encryption != nil) }
        guard directory.pairing?.isPaired != false else { return }
        for cluster in clusters {
            for service in LocalCluster.Service.allCases where cluster.process(of: service) == nil {
                try launch(service, of: cluster)
            }
        }
        for cluster in clusters { try await awaitCopy(in: cluster) }
    }

    private func create(isEncrypted: Bool) async throws {
        let log = first.directory + "/standby.log"
        let arguments =
            ["standby", "create", "--to", second.endpoints.joined(separator: ",")]
            + (isEncrypted ? ["--keys", keyFile] : []) + first.clientArguments
        let command = try ProcessLauncher.launch(first.executable(), arguments: arguments, log: log)
        defer { command.killAndReap() }
        _ = await command.ends(withinSeconds: LocalCluster.startSecondsMax)
        guard try await first.withClient({ try await $0.describeAtLeader() }).pairing != nil else {
            throw ClusterError.badSetting(LocalFile.tail(log, lines: 3))
        }
    }

    /// Waits until a standby can be read, and its own backup is complete.
    private func awaitCopy(in cluster: LocalCluster) async throws {
        try await cluster.withClient { client in
            try await Polling.require(
                withinSeconds: LocalCluster.startSecondsMax, every: .milliseconds(100),
                else: "the standby has no copy: see \(cluster.logPath(of: .follower))"
            ) {
                guard let directory = try? await client.describeAtLeader() else { return false }
                return directory.standby == nil
                    || directory.backups.contains { $0.completeThrough > .zero }
            }
        }
    }

    /// Returns the other cluster.
    package func partner(of cluster: LocalCluster) -> LocalCluster {
        cluster.directory == first.directory ? second : first
    }

    /// Returns the arguments with which a command reads the backup of a cluster's partner.
    package func backupArguments(for cluster: LocalCluster) -> [String] {
        ["--from", partner(of: cluster).backupFolder]
            + (LocalFile.exists(keyFile) ? ["--keys", keyFile] : [])
    }

    package func launch(
        _ service: LocalCluster.Service, of cluster: LocalCluster, adding options: [String] = []
    ) throws {
        var arguments = cluster.clientArguments
        switch service {
        case .agent:
            arguments =
                ["backup", "run", "--to", cluster.backupFolder, "--rpo", "5s", "--keep", "1h"]
                + arguments
        case .follower:
            if cluster.certificates != nil {
                arguments[arguments.count - 1] = cluster.authority.path + "/" + Self.follower
            }
            arguments = ["standby", "run"] + backupArguments(for: cluster) + arguments
        }
        let process = try ProcessLauncher.launch(
            cluster.executable(), arguments: arguments + options, log: cluster.logPath(of: service))
        try LocalFile.write(process.fileText, to: cluster.pidPath(of: service))
    }

    /// Runs `body` with a client that knows the nodes of both clusters.
    package func withClient<Result>(_ body: (TenonClient) async throws -> Result) async throws
        -> Result
    {
        try await first.withClient(endpoints: first.endpoints + second.endpoints, body)
    }
}

extension LocalCluster {
    /// A process beside the nodes of a pair's cluster.
    package enum Service: String, CaseIterable, Sendable {
        case agent, follower
    }

    package var backupFolder: String { directory + "/backup" }
    package func logPath(of service: Service) -> String { "\(directory)/\(service).log" }
    fileprivate func pidPath(of service: Service) -> String { "\(directory)/\(service).pid" }

    /// Returns the process of a service; nil if it does not run.
    package func process(of service: Service) -> ProcessIdentity? {
        (try? LocalFile.read(pidPath(of: service))).flatMap(ProcessIdentity.init(fileText:))
            .flatMap { $0.state == .ended ? nil : $0 }
    }

    /// Kills services, which may end at any moment.
    package func kill(_ services: [Service]) {
        for service in services { process(of: service)?.killAndReap() }
    }
}
