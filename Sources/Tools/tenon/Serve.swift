internal import ArgumentParser
internal import FoundationEssentials
internal import Logging
internal import TenonCore
import TenonDrillSuite
import TenonSecurity
import TenonServer
import TenonTerminal
import TenonText
import UnixSignals

/// `tenon serve`: runs one node of a cluster. SIGTERM and SIGINT stop the node cleanly.
struct Serve: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "serve",
        abstract: "Run one node of a cluster.",
        discussion: """
            Start one of three founding nodes, with its folder from `tenon cert node` in ./n1/certs:
              tenon serve --name n1 --data ./n1 --listen 127.0.0.1:7501 \\
                --cluster n1=127.0.0.1:7501,n2=127.0.0.1:7502,n3=127.0.0.1:7503

            Join an existing cluster, with a token from `tenon node invite`:
              tenon serve --name n4 --data ./n4 --listen 127.0.0.1:7504 --join-token n4.token

            Use two networks. In --cluster, write n4=10.0.0.4:7501+10.1.0.4:7501:
              tenon serve --name n4 --data ./n4 --listen 0.0.0.0:7501 --join-token n4.token \\
                --advertise 10.0.0.4:7501,10.1.0.4:7501

            Join as a witness, which votes but stores no data:
              tenon serve --name n5 --data ./n5 --listen 127.0.0.1:7505 --join-token n5.token \\
                --witness --locality city=third,dc=t1

            A setting comes from its flag, from the environment (TENON_NAME, TENON_DATA, …), or \
            from the JSON file of --config, in this order. The node logs to standard error. \
            SIGTERM and SIGINT stop it cleanly.
            """)

    @OptionGroup var flags: ServeFlags
    @Option(help: "A JSON file with settings.") var config: String?

    func validate() throws {
        try require(
            !JoinToken.isToken(flags.values["join-token"] ?? ""),
            "Give --join-token the name of a file, because `ps` would show the token's private key."
        )
    }

    func run() async throws {
        try Serve.plantRequestedFault()
        let settings: ServeSettings
        do {
            settings = try ServeSettings.load(
                flags: flags.values, environment: ProcessInfo.processInfo.environment, file: config)
            try settings.checkNameOfNewNode()
        } catch {
            throw ValidationError("\(error)")
        }
        guard let level = Logger.Level(rawValue: settings.logLevel) else {
            throw ValidationError("log-level: \"\(settings.logLevel)\" is not a log level")
        }
        let log = NodeLog(settings.logFormat, node: settings.name)
        defer { log.flush() }
        var logger = Logger(label: "tenon") { _ in log }
        logger.logLevel = level
        if let warning = Optimisation.warning { logger.warning("\(warning)") }
        try await joinCluster(settings, logger)
        // A signal during the start waits in the sequence until the node runs.
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
        do {
            try await TenonServer(settings: settings, logger: logger).run {
                for await _ in signals { break }
            }
        } catch let error as ServerError {
            log.append(plain: "tenon: \(error)")
            throw error.exitCode
        }
    }

    /// Breaks one rule of the engine on purpose, for the negative control of a drill. The
    /// environment variable `TENON_PLANT` names the planted fault. Only a build with the trait
    /// `PlantedFaults` supports this.
    static func plantRequestedFault() throws {
        guard let name = ProcessInfo.processInfo.environment["TENON_PLANT"], !name.isEmpty else {
            return
        }
        #if PLANTED_FAULTS
            guard let fault = PlantedFault(name: name) else {
                throw ValidationError("TENON_PLANT: there is no planted fault \(name)")
            }
            unsafe plantedFault = fault
            Console.note("\(NegativeControl.announcement) \(name)")
        #else
            throw ValidationError(
                "TENON_PLANT=\(name): this program cannot break its rules; build it with "
                    + "`swift build -c release --traits PlantedFaults`")
        #endif
    }
}

extension ServerError {
    /// The exit code of `tenon serve`. The service in `deploy/packaging` restarts the node
    /// after code 1, but not after code 2.
    var exitCode: ExitCode { ExitCode(isFinal ? 2 : 1) }
}
