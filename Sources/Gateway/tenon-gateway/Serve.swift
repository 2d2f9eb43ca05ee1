import ArgumentParser
import Dispatch
import FoundationEssentials
import Glibc
import NIOCore
import NIOPosix
import TenonClient
import TenonCore
import TenonDispatch
import TenonEtcd
import TenonGateway
import TenonText
import UnixSignals

/// `tenon-gateway serve`.
struct Serve: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Serve clients of etcd, or stand by for another gateway.",
        discussion: """
            One gateway of a keyspace runs all calls. The others relay their connections to it, \
            and take over if it fails. A gateway stores nothing on its own disk.

            EXAMPLES
              tenon-gateway serve --plaintext
              tenon-gateway serve --certs /etc/tenon/gateway --listen 10.0.0.1:2379
              tenon-gateway serve --cert-file server.crt --key-file server.key \
            --trusted-ca-file ca.crt --client-cert-auth
            """)

    @OptionGroup var cluster: ClusterOptions

    @Option(help: ArgumentHelp("The address for clients of etcd.", valueName: "host:port"))
    var listen = "127.0.0.1:2379"

    @Option(
        help: ArgumentHelp(
            "The address at which others reach this very gateway (default: --listen).",
            valueName: "host:port"))
    var advertise: String?

    @Option(
        help: ArgumentHelp(
            "The address of a load balancer, for the list of members (default: --advertise).",
            valueName: "host:port"))
    var advertiseClients: String?

    @Flag(help: "Serve without TLS and access rules. This is only allowed on loopback.")
    var plaintext = false

    @Option(
        help: ArgumentHelp(
            "An address without TLS for /health and /metrics of this gateway.",
            valueName: "host:port"))
    var monitor: String?

    @Option(help: ArgumentHelp("Compact revisions of this age, or `never`.", valueName: "time"))
    var history = "1h"

    @Option(
        help: ArgumentHelp("The time between progress reports to a watch.", valueName: "time"))
    var progressInterval = "10m"

    @Option(help: ArgumentHelp("The memory for recent keys and values.", valueName: "size"))
    var cacheBytes = "256MiB"

    @Option(help: "The threads for connections (default: half of the cores, at most 8).")
    var threads: Int?

    @OptionGroup(title: "Taking the place of an etcd") var compatibility: CompatibilityOptions

    func validate() throws {
        guard !plaintext || !compatibility.needsTLS else {
            throw ValidationError("--plaintext excludes the options for TLS and principals.")
        }
        guard (1...256).contains(threads ?? 1) else {
            throw ValidationError("Give --threads a number from 1 to 256.")
        }
    }

    func run() async throws {
        let settings = try settings()
        let log = GatewayLog()
        try Self.prepareProcess(log)
        if let warning = Optimisation.warning { log.write(warning) }
        let group = MultiThreadedEventLoopGroup(
            numberOfThreads: threads ?? min(max(System.coreCount / 2, 1), 8))
        let client = try cluster.connect(on: group.next())
        let server = try await GatewayServer(settings, client, on: group, log: log.write)
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
        print(TerminalText.field("listening on \(server.url)"))
        fflush(nil)
        await withTaskGroup { tasks in
            tasks.addTask { for await _ in signals { server.stop() } }
            await server.run()
            tasks.cancelAll()
        }
        await client.shutdown()
    }

    private func settings() throws -> GatewaySettings {
        var settings = GatewaySettings(
            keyspace: cluster.keyspace, address: try Self.address(listen, "--listen"))
        settings.advertised = try advertise.map { try Endpoint($0) }
        settings.executor.clientURL = try advertiseClients.map {
            (plaintext ? "http://" : "https://") + (try Endpoint($0).description)
        }
        settings.monitor = try monitor.map { try Self.address($0, "--monitor") }
        settings.limits = try compatibility.limits.parsed()
        settings.etcdVersion = compatibility.etcdVersion
        settings.executor.history =
            ["never", "0s"].contains(history) ? nil : try Self.time(history, "--history")
        settings.executor.progressInterval = try Self.time(progressInterval, "--progress-interval")
        guard let size = ByteSize.bytes(of: cacheBytes), size >= 8 << 20 else {
            throw ValidationError("Give --cache-bytes a size of at least 8MiB.")
        }
        settings.executor.cacheBytesMax = Int(clamping: size)
        settings.tls = plaintext ? nil : try compatibility.tls(with: cluster.certificateFolder())
        return settings
    }

    private static func time(_ text: String, _ option: String) throws -> Duration {
        guard let span = TimeSpan(text: text) else {
            throw ValidationError("Give \(option) a time such as 5s or 1h, not \"\(text)\".")
        }
        return .milliseconds(span.wholeMilliseconds)
    }

    /// Port 0 lets the system choose a port.
    private static func address(_ text: String, _ option: String) throws -> SocketAddress {
        guard let parts = HostAndPort(text, ports: 0...65_535),
            let address = try? SocketAddress.makeAddressResolvingHost(parts.host, port: parts.port)
        else {
            throw ValidationError("Give \(option) a HOST:PORT of this machine, not \"\(text)\".")
        }
        return address
    }

    /// Allows all file descriptors, forbids core dumps with keys in them, and plants TENON_PLANT.
    private static func prepareProcess(_ log: GatewayLog) throws {
        var (files, dumps) = (rlimit(), rlimit())
        if unsafe getrlimit(Int32(RLIMIT_NOFILE.rawValue), &files) == 0 {
            files.rlim_cur = files.rlim_max
            _ = unsafe setrlimit(Int32(RLIMIT_NOFILE.rawValue), &files)
        }
        _ = unsafe setrlimit(Int32(RLIMIT_CORE.rawValue), &dumps)
        guard let name = ProcessInfo.processInfo.environment["TENON_PLANT"], !name.isEmpty else {
            return
        }
        #if PLANTED_FAULTS
            if let fault = PlantedFault(name: name) {
                unsafe plantedFault = fault
                return log.write("planted fault \(name)")
            }
        #endif
        throw ValidationError("This build has no planted fault \(name): unset TENON_PLANT.")
    }
}

/// Writes lines to standard error on another thread. If the reader stalls, lines are dropped.
private final class GatewayLog: Sendable {
    private let queue = DispatchQueue(label: "tenon.log")
    private let space = DispatchSemaphore(value: 1_000)

    func write(_ text: String) {
        guard space.wait(timeout: .now()) == .success else { return }
        let line = "\(WallTime.now.secondsText) \(TerminalText.field(text))\n"
        queue.async { [space] in
            _ = unsafe Glibc.write(STDERR_FILENO, line, line.utf8.count)
            space.signal()
        }
    }
}
