import ArgumentParser
import FoundationEssentials
import TenonBackup
import TenonClient
import TenonKeys
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

extension StandbyCommand {
    struct Run: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "run", abstract: "Follow the partner's backup. Run it for both clusters.",
            discussion: """
                On the standby, the follower copies all values, and then applies each round. On the \
                primary, it stops the writes when the partner was promoted. You can stop it at any \
                moment. A follower on a second host waits, and takes over after 10 s of silence.

                EXAMPLES
                  tenon standby run --from s3://bank/a --certs ./standby --endpoints b1:7501
                  tenon standby run --from /srv/backup --keys standby.key --delay 1h
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var backup: PartnerLocation
        @Option(help: .time("Stay this far behind the primary, so that you can stop a mistake."))
        var delay: TimeOption?
        @Option(help: .time("The time between two comparisons of all values (default: 24h)."))
        var compareEvery: TimeOption?
        @OptionGroup var output: Output

        func run() async throws {
            try Serve.plantRequestedFault()
            try await connection.withClient(defaultTimeout: .seconds(20)) { client in
                var settings = Follower.Settings()
                settings.host = ProcessInfo.processInfo.hostName
                settings.delay = delay?.span ?? settings.delay
                settings.compareEvery = compareEvery?.span ?? settings.compareEvery
                settings.credential = try connection.credential()
                var follower = try await Follower(
                    of: client, from: backup.target(), keys: backup.storedKeys(), settings)
                try await follower.run(observe: show)
            }
        }

        private func show(_ event: Follower.Event) {
            switch event {
            case .role(let role):
                output.show(json: ["role": .string(role.name)], text: "role: \(role.name)")
            case .advanced(let version):
                output.show(
                    json: ["time": .string(version.text), "version": .integer(version.rawValue)],
                    text: "the standby shows \(version.text)")
            case .compared(let result):
                output.show(json: ["comparison": result.json], text: result.text)
            case .waits(let host): Console.note("the follower on \(host) works, so this one waits")
            case .problem(let text): Console.error(text)
            }
            _ = PrintedText.flush()
        }
    }
}

/// The backup of the other cluster of a pair.
struct PartnerLocation: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The partner's backup: a folder, or s3://BUCKET/PATH.", valueName: "location"))
    var from: String
    @Option(help: .file("The key of `tenon standby create`, if the clusters are encrypted."))
    var keys: String?

    func target() throws -> any BackupTarget { try BackupLocation.target(at: from) }
    func storedKeys() throws -> StoredKeys { try StoredKeys(paths: keys.map { [$0] } ?? []) }
}
