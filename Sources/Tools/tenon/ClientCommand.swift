import ArgumentParser
import TenonClient
import TenonTerminal

/// A command that does all its work with a client, under the defaults of `withClient`.
protocol ClientCommand: AsyncParsableCommand {
    var connection: ConnectionOptions { get }

    /// Does the work. Errors become messages and exit codes.
    func run(with client: TenonClient) async throws
}

extension ClientCommand {
    func run() async throws { try await connection.withClient { try await run(with: $0) } }
}

/// A command that changes the access rules or the safeguards.
protocol AccessChangeCommand: ClientCommand {
    var change: AccessChangeOptions { get }
}

extension AccessChangeCommand {
    var connection: ConnectionOptions { change.connection }
}
