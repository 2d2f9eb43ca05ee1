import ArgumentParser
import TenonCore
import TenonEtcd
import TenonEtcdMigration
import TenonText

struct Migrate: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        abstract: "Move the data of a live etcd into a keyspace, or back.",
        discussion: """
            Repeat an interrupted step, and it continues. The exit code is 1 if a step is refused \
            or keys differ, and 2 after an error.

            EXAMPLE
              tenon-gateway migrate copy --etcd http://10.0.0.5:2379 --follow
              tenon-gateway migrate compare --etcd http://10.0.0.5:2379
              tenon-gateway migrate cut-over --etcd http://10.0.0.5:2379
            """,
        subcommands: [
            CopyStep.self, CompareStep.self, CutOverStep.self, RollBackStep.self, StatusStep.self,
        ])
}

private struct CopyStep: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "copy", abstract: "Copy etcd's keys, revisions and leases while it serves.")

    @OptionGroup var options: MigrationOptions
    @OptionGroup var etcd: EtcdOptions
    @Flag(help: "Keep applying etcd's changes, until Ctrl-C or the next step.") var follow: Bool =
        false
    @Flag(help: "Erase an earlier copy first.") var restart: Bool = false

    func run() async throws {
        try await options.run(with: etcd) { migration in
            guard follow else {
                try await Copy(migration).run(restart: restart)
                return nil
            }
            try await Follower(migration).run(restart: restart) {
                MigrationOptions.note("the copy is complete, and follows etcd until Ctrl-C")
            }
            MigrationOptions.note("another step of the migration has taken over")
            return nil
        }
    }
}

private struct CompareStep: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "compare",
        abstract: "Bring the copy up to date, and compare each byte with etcd.",
        discussion: "One step runs at a time, so this one ends a `copy --follow`.")

    @OptionGroup var options: MigrationOptions
    @OptionGroup var etcd: EtcdOptions
    @OptionGroup var limits: LimitOptions

    func run() async throws {
        let limits = try limits.parsed()
        try await options.run(with: etcd) { migration in
            let comparison = try await Comparison(migration)
            if let excess = try await comparison.excess(over: limits, migration) {
                MigrationOptions.note("note: the cut-over would be refused, because \(excess)")
            }
            return comparison
        }
    }
}

private struct CutOverStep: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "cut-over", abstract: "Let gateways serve the copy.",
        discussion: """
            Stop etcd's clients first. The cut-over is refused while etcd gets writes or renewals \
            of leases, if one byte differs, or if etcd exceeds the limits of the gateways. \
            Afterwards, etcd has the alarm NOSPACE, and so refuses puts.
            """)

    @OptionGroup var options: MigrationOptions
    @OptionGroup var etcd: EtcdOptions
    @OptionGroup var limits: LimitOptions
    @Option(help: ArgumentHelp("How long etcd must be without writes.", valueName: "time"))
    var quiet: String = "10s"
    @Flag(help: "Raise no alarm in etcd.") var noFence: Bool = false
    @Flag(help: "Go on although leases above 2 minutes may still have clients with locks.")
    var acceptLongLeases: Bool = false

    func run() async throws {
        guard let quiet = TimeSpan(text: quiet)?.wholeMilliseconds, quiet >= 1_000 else {
            throw ValidationError("--quiet is a time of at least 1s, such as 10s or 2m")
        }
        let limits = try limits.parsed()
        try await options.run(with: etcd) {
            try await CutOver($0, limits, acceptsLongLeases: acceptLongLeases)
                .run(quiet: .milliseconds(quiet), fences: !noFence)
            return nil
        }
    }
}

private struct RollBackStep: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "roll-back",
        abstract: "Stop the gateways' service, and carry all later writes back to etcd.",
        discussion: "Changed keys get new revisions, so start the clients anew afterwards.")

    @OptionGroup var options: MigrationOptions
    @OptionGroup var etcd: EtcdOptions
    @Flag(help: "Discard the writes that etcd got after the cut-over.") var overwrite: Bool = false

    func run() async throws {
        try await options.run(with: etcd) {
            try await RollBack($0).run(overwrites: overwrite)
            return nil
        }
    }
}

private struct StatusStep: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "status", abstract: "Show the phase of the migration, and the next step.")

    @OptionGroup var options: MigrationOptions

    func run() async throws { try await options.run { _ in nil } }
}
