import ArgumentParser
import Glibc
import TenonClient
import TenonCore
import TenonEtcd
import TenonEtcdMigration
import TenonText

/// What all steps of `migrate` share: the keyspace, the progress, the result and the exit code.
struct MigrationOptions: ParsableArguments {
    @OptionGroup var cluster: ClusterOptions
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    /// Runs a step between etcd and the keyspace. Progress of one kind appears once per second.
    func run(with etcd: EtcdOptions, _ step: (Migration) async throws -> Comparison?) async throws {
        try await run { keyspace in
            let connection = try await etcd.connect()
            defer { connection.close() }
            var (kind, shown): (Substring, ContinuousClock.Instant) = ("", .now)
            let migration = Migration(etcd: connection, keyspace: keyspace) { line in
                let firstWord = line.prefix { $0 != " " }
                guard firstWord != kind || .now - shown >= .seconds(1) else { return }
                (kind, shown) = (firstWord, .now)
                Self.note(line)
            }
            return try await step(migration)
        }
    }

    /// Runs a step, and prints the state after it.
    func run(_ step: (KeyspaceTransfer) async throws -> Comparison?) async throws {
        let client = try cluster.connect()
        var code: Int32 = 0
        do {
            let keyspace = try await KeyspaceTransfer.open(client, keyspace: cluster.keyspace)
            let comparison = try await step(keyspace)
            try show(keyspace, comparison)
            if let comparison, comparison.differences > 0 { code = 1 }
        } catch {
            Self.note("Error: \(error)")
            if case MigrationError.refused = error { code = 1 } else { code = 2 }
        }
        await client.shutdown()
        if code != 0 { throw ExitCode(code) }
    }

    /// Writes a line to standard error.
    static func note(_ line: String) {
        let text = TerminalText.field(line) + "\n"
        _ = unsafe write(STDERR_FILENO, text, text.utf8.count)
    }

    private func show(_ keyspace: KeyspaceTransfer, _ comparison: Comparison?) throws {
        let phase = try Checkpoint.read(from: keyspace)?.phase
        guard json else {
            let state = comparison?.summary ?? phase?.advice ?? "no copy yet: run `migrate copy`"
            return print(TerminalText.field("revision \(keyspace.revision): \(state)"))
        }
        var members: [JSON.Member] = [
            .init("phase", .string(phase?.rawValue ?? "none")),
            .init("revision", .integer(keyspace.revision)),
        ]
        if let comparison {
            members += [
                .init("keys", .integer(comparison.keys)),
                .init("differences", .integer(comparison.differences)),
                .init(
                    "examples",
                    .array(comparison.examples.map { .object([.init("key", bytes: $0)]) })),
            ]
        }
        print(TerminalText.field(JSON.object(members).text))
    }
}
