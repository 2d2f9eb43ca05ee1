import ArgumentParser
import TenonClient
import TenonCore
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

/// The options of a command that orders a change of the cluster and waits for the result.
struct WaitOptions: ParsableArguments {
    @Option(help: .time("How long to wait for the change (default: 10m)."))
    var wait: TimeOption?
    @Flag(help: "Return immediately; the change continues in the background.")
    var noWait = false

    /// The shortest time between two requests for the directory.
    private static let pace = Duration.milliseconds(100)
    /// The time for each tablet up to which the pause grows. Otherwise, many waiting commands would
    /// keep the nodes busy with large directories.
    private static let paceOfTablet = Duration.milliseconds(1)

    /// The options for a quick change, for which a command waits at most 30 seconds.
    static var short: WaitOptions {
        var options = WaitOptions()
        options.wait = TimeOption(argument: "30s")
        options.noWait = false
        return options
    }

    func validate() throws {
        try require(wait == nil || !noWait, "Give either --wait or --no-wait.")
    }

    /// Polls the directory until `pending` returns nil. Meanwhile, shows the returned text as
    /// progress.
    ///
    /// - Parameters:
    ///   - failure: the beginning of the error message after a timeout.
    ///   - order: the version of the order. `pending` sees no older directory, in which the change
    ///   could seem complete: a node that has just joined would look removed.
    ///   - needsLeaders: whether `pending` reads the leaders of tablets. Each poll then asks all
    ///   nodes.
    ///   - pending: the work that the change still waits for; nil if the change is complete.
    /// - Returns: the directory that shows the complete change; nil with `--no-wait`.
    /// - Throws: ``Exit/negative`` after a timeout. The change itself continues.
    @discardableResult
    func wait(
        _ failure: String, _ client: TenonClient,
        after order: Timestamp = .zero, needsLeaders: Bool = false,
        _ pending: (Directory) async throws -> String?
    ) async throws -> Directory? {
        guard !noWait else { return nil }
        return try await poll(failure, after: order, until: pending) {
            needsLeaders ? try? await client.describeWithLeaders() : try? await client.describe()
        }
    }

    /// The loop of ``wait(_:_:after:needsLeaders:_:)``. `describe` returns the directory
    /// of any node; nil if no node answers.
    func poll(
        _ failure: String, after order: Timestamp,
        until pending: (Directory) async throws -> String?, describe: () async -> Directory?
    ) async throws -> Directory {
        let watch = Stopwatch()
        let limit = (wait?.duration ?? .seconds(600)).inSeconds
        var rest = "no node answers"
        while watch.seconds < limit {
            var pause = WaitOptions.pace
            if let directory = await describe() {
                let longest = WaitOptions.paceOfTablet * directory.tablets.count
                pause = max(pause, min(longest, .seconds(watch.seconds / 2)))
                let isOld = directory.version < order
                guard let left = isOld ? "a node lacks the order" : try await pending(directory)
                else {
                    Console.progressEnded()
                    return directory
                }
                rest = left + obstacles(in: directory)
                Console.progress(rest)
            }
            // Nodes do not announce changes to clients, so the command polls.
            try await Task.sleep(for: pause)
        }
        Console.progressEnded()
        throw Exit.negative.reporting(
            "\(failure) after \(Int(limit)) s: \(rest). The change continues.")
    }

    /// Returns the first obstacle of the cluster's moves, as the end of a line of progress.
    private func obstacles(in directory: Directory) -> String {
        directory.obstacles.first.map { "; " + $0.text(in: directory) } ?? ""
    }
}

extension TenonClient {
    /// Gives an order, and returns a version of the directory that contains it, even if an earlier
    /// command has already made the change.
    ///
    /// - Parameter force: whether the order may lower what a keyspace survives (Rule R6).
    func commit(_ order: DirectoryOrder, force: Bool = false) async throws(TenonError) -> Timestamp
    {
        let version = try await direct(force ? .forced(order) : order)
        return version == .zero ? try await describeAtLeader().version : version
    }
}
