import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// `--dry-run` and `--json` of a command that changes the cluster.
///
/// The nodes check a dry run with the code of the real run, so both get the same refusals.
struct ChangeOptions: ParsableArguments {
    @Flag(help: "Make all checks and print the effect, but change nothing.") var dryRun = false
    @OptionGroup var output: Output

    /// Gives an order, and returns a version of the directory that contains it. A dry run ends here.
    ///
    /// - Parameters:
    ///   - force: whether the order may lower what a keyspace survives (Rule R6).
    ///   - effect: the words after "would".
    @discardableResult
    func commit(
        _ order: DirectoryOrder, force: Bool = false, _ client: TenonClient, to effect: String
    ) async throws -> Timestamp {
        try await stopIfDry(force ? .forced(order) : order, client, before: effect)
        return try await client.commit(order, force: force)
    }

    /// In a dry run, lets the nodes check the order, prints the effect, and ends the command.
    func stopIfDry(_ order: DirectoryOrder, _ client: TenonClient, before effect: String)
        async throws
    {
        guard dryRun else { return }
        try await client.rehearse(order)
        try stop(before: effect)
    }

    /// Ends a dry run whose checks have passed.
    func stop(before effect: String, notes: [String] = []) throws -> Never {
        try show(effect, notes: notes)
        throw ExitCode.success
    }

    /// Prints the effect of a dry run.
    func show(_ effect: String, notes: [String]) throws {
        let answer: JSONFields = ["dryRun": true, "would": effect, "notes": notes]
        try output.show(answer, text: "would \(Console.field(effect))")
        for note in notes { output.say(note) }
    }

    /// Prints the result.
    ///
    /// - Parameter isComplete: false if the change continues in the background, as after `--no-wait`.
    func conclude(_ result: String, isComplete: Bool = true, adding more: JSONFields = [:]) throws {
        let answer: JSONFields = [
            "dryRun": false, "complete": isComplete, "result": isComplete ? result : nil,
        ]
        try output.show(answer.adding(more), text: isComplete ? result : nil)
    }
}
