import ArgumentParser
import FoundationEssentials
import Glibc
import TenonBackup
import TenonClient
import TenonTerminal
import TenonText
import TenonWire

extension BackupCommand {
    struct Run: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "run",
            abstract: "Make a full backup, and then add the changes round after round.",
            discussion: """
                The agent runs until you stop it. You can stop the agent at any moment. The next \
                start continues the backup. The principal needs the verb export for all keyspaces, \
                and the role auditor. After `tenon key enable`, the agent encrypts the backup. The \
                agent checks its files, and makes a full backup if a needed file is damaged. With \
                --once, the exit code is 1 if any round is damaged, or no stored key opens the new one.

                An agent on a second host with the same location waits, and takes over when the \
                first one has been silent for three rounds. On one host, the older agent waits.

                EXAMPLES
                  tenon backup run --to /srv/backup --rpo 60s --keep 30d
                  tenon backup run --to s3://bank/tenon --once
                """)

        @OptionGroup var connection: ConnectionOptions
        @Option(help: ArgumentHelp("A folder, or s3://BUCKET/PATH.", valueName: "location"))
        var to: String
        @Option(help: .time("The time between rounds, up to 10m (default: 60s)."))
        var every: TimeOption?
        @Option(
            help: .time(
                "The recovery point objective, from 5s to 50m. Sets --every to a fifth of it."))
        var rpo: TimeOption?
        @Option(
            help: .time(
                "The time between full backups (default: 24h; less with an --rpo below 60s)."))
        var fullEvery: TimeOption?
        @Option(help: .time("Remove rounds that only older times need (default: keep all)."))
        var keep: TimeOption?
        @Option(help: .size("The data that is copied per second (default: 50MiB)."))
        var rate: SizeOption?
        @Option(help: "The name of a new backup, for a cluster with several backups.")
        var name = "main"
        @Option(help: "The place of this machine, so that near replicas are read: city=…,dc=…")
        var locality = ""
        @Flag(help: "End as soon as the present can be restored, or after three failed rounds.")
        var once = false
        @Flag(help: "Leave out the access rules and the audit log, which need the role auditor.")
        var withoutAccessRules = false
        @OptionGroup var output: Output

        func validate() throws {
            try require(
                every?.span ?? .zero <= .seconds(600),
                "--every must be at most 10m. For rare backups, use --once.")
            guard let rpo = rpo?.span else { return }
            try require(every == nil && !once, "Give only one of --rpo, --every and --once.")
            try require(
                (TimeSpan.seconds(5)...TimeSpan.seconds(3_000)).contains(rpo),
                "--rpo must be from 5s to 50m.")
        }

        /// A restore has a buffer for each round since the last full backup.
        private static let roundsPerFullMax = 7_200

        private var settings: BackupAgent.Settings {
            var settings = BackupAgent.Settings()
            settings.name = name
            settings.isOnce = once
            settings.host = ProcessInfo.processInfo.hostName
            // The metric of the interval has whole seconds.
            let share = rpo.map {
                $0.span.wholeMilliseconds / 1_000 / BackupRecord.intervalsBehindMax
            }
            settings.every = every?.span ?? share.map(TimeSpan.seconds) ?? settings.every
            if rpo != nil {
                settings.fullEvery = min(settings.fullEvery, settings.every * Self.roundsPerFullMax)
            }
            settings.fullEvery = fullEvery?.span ?? settings.fullEvery
            settings.keep = keep?.span
            settings.bytesPerSecond = rate?.bytes ?? settings.bytesPerSecond
            settings.copiesRules = !withoutAccessRules
            return settings
        }

        func run() async throws {
            try Serve.plantRequestedFault()
            // The agent often shares a machine with a node. Threads inherit the low priority.
            _ = nice(10)
            try await connection.withClient(defaultTimeout: .seconds(10), locality: locality) {
                let target = try BackupLocation.target(at: to)
                guard once else {
                    return try await AgentTurns(of: $0, at: target, settings)
                        .run(note: Console.note, observe: show)
                }
                var agent = try await BackupAgent(from: $0, to: target, settings)
                try await runOnce(&agent)
            }
        }

        /// The number of failed rounds after which a single backup gives up.
        private static let failuresMax = 3

        /// Runs rounds until one is complete. Deletes the agent's record in any case.
        private func runOnce(_ agent: inout BackupAgent) async throws {
            var failures = 0
            var report: BackupAgent.Report?
            do {
                try await agent.run { result in
                    show(result)
                    report = try? result.get()
                    if report?.isCut != true { failures += 1 }
                    return report?.isComplete != true && failures < Run.failuresMax
                }
            } catch {
                try? await agent.end()
                throw error
            }
            try await agent.end()
            guard let report, report.isComplete, report.isWhole, report.keyWarning == nil else {
                throw Exit.negative
            }
        }

        /// Prints the result of a round.
        private func show(_ result: Result<BackupAgent.Report, any Error>) {
            switch result {
            case .failure(let error):
                Console.error("the round has failed: \(error)")
            case .success(let report):
                let fields: JSON = [
                    "time": .string(report.through.text),
                    "version": .integer(report.through.rawValue), "bytes": .integer(report.bytes),
                    "complete": .bool(report.isComplete), "problems": .strings(report.problems),
                    "keysStored": .bool(report.keyWarning == nil),
                ]
                let success = report.keyWarning == nil ? "can be restored" : "needs a stored key"
                let state = report.isComplete ? success : "is not complete"
                let size = ByteSize.rounded(UInt64(report.bytes))
                output.show(json: fields, text: "\(report.through.text) \(state); copied \(size)")
                _ = PrintedText.flush()
                if let warning = report.keyWarning { Console.note("warning: " + warning) }
                for problem in report.problems.prefix(10) { Console.error(problem) }
            }
        }
    }
}
