import ArgumentParser
import TenonBackup
import TenonClient
import TenonKeys
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon standby`: a second cluster that follows the backup, and can take over.
struct StandbyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "standby",
        abstract: "Keep a second cluster up to date, and change which one is the primary.",
        discussion: """
            Each cluster of a pair runs an agent for its own backup, and a follower that reads the \
            backup of its partner. The standby refuses writes, and answers reads with --stale. \
            Clients that know the endpoints of both clusters follow the primary.

            EXAMPLE
              tenon standby create --endpoints a1:7501,a2:7501 --to b1:7501,b2:7501
              tenon standby run --endpoints b1:7501,b2:7501 --from s3://bank/a --certs ./standby
              tenon standby switch-over --to b1:7501,b2:7501
            """,
        subcommands: [
            Create.self, Run.self, Show.self, Compare.self, Resync.self, SwitchOver.self,
            Promote.self, FailBackCommand.self, Remove.self,
        ])

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create", abstract: "Make a new, empty cluster the standby of this one.",
            discussion: """
                Both clusters must trust the same CA, and you need the role security in both. The \
                two-person rule asks for `tenon approval give export-key`. Repeat the command to \
                change the follower or the key, and after you have replaced nodes.
                """,
            example: "tenon standby create --to b1:7501,b2:7501,b3:7501 --keys standby.key")

        @OptionGroup var connection: ConnectionOptions
        @Option(help: .endpoints("Addresses of the standby's nodes.")) var to: String
        @Option(help: "The principal of both followers. It needs a certificate, but no role.")
        var follower = "standby"
        @Option(
            help: .file(
                "For encrypted clusters: the key with which the followers open the backups. A "
                    + "missing file is created."))
        var keys: String?
        @Flag(help: "Check both clusters, but change nothing.") var dryRun = false
        @OptionGroup var output: Output

        func validate() throws {
            try require(Limits.isName(follower), "--follower needs letters, digits, - and _.")
        }

        func run() async throws {
            try await connection.withClient { primary in
                try await connection.at(to).withClient { standby in
                    let setup = try await PairSetup(primary: primary, standby: standby)
                    guard setup.isEncrypted == (keys != nil) else {
                        throw InputError(
                            keys == nil
                                ? "the clusters are encrypted: give --keys with the name of a new file"
                                : "the clusters are not encrypted: leave out --keys")
                    }
                    for client in [primary, standby] {
                        try await connection.requireApproval(of: GuardedAction(.exportKey), client)
                    }
                    guard !dryRun else {
                        return try output.show(["done": false], text: "\(to) can be the standby")
                    }
                    try await setup.run(follower: follower, recipient: keys.map(key)?.recipient)
                    try await output.show(
                        Side(standby),
                        adding: "for each cluster, run `tenon backup run`, and `tenon standby run` "
                            + "with the certificate of \(follower)")
                }
            }
        }

        private func key(in path: String) throws -> RecoveryKey {
            if !PrivateFile(path: path).exists {
                try PrivateFile(new: path, option: "--keys")
                    .write(RecoveryKey().text(asKeyOfPair: true).revealed)
            }
            return try RecoveryKey(path: path)
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status", abstract: "Show the role, the lag and the last promotion.",
            discussion: """
                The command also asks the partner. The exit code is 1 if the pair needs attention.
                """,
            example: "tenon standby status --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run() async throws {
            try await connection.withClient(isOrder: false) { client in
                let own = try await Side(client)
                var states = [try await own.state()]
                var absence: String?
                try await connection.withPartner(of: own, isNeeded: false) { partner in
                    do {
                        states.append(try await Side(partner, beside: own).state())
                    } catch {
                        absence = "the partner does not answer: \(error)"
                    }
                }
                let problems = states.flatMap(\.problems).map(\.text) + [absence].compactMap(\.self)
                let fields: JSONFields = ["clusters": states.map(\.json), "problems": problems]
                let lines = states.map(\.text) + problems.map { "problem: " + $0 }
                try output.show(fields, text: lines.joined(separator: "\n"))
                guard problems.isEmpty else { throw Exit.negative }
            }
        }
    }

    struct Compare: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "compare", abstract: "Compare all values of both sides at one instant.",
            discussion: """
                The follower compares the standby with the primary's values in its backup, while \
                both serve. It also does so once a day. The exit code is 1 if a key differs.
                """,
            example: "tenon standby compare")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run() async throws {
            try await connection.withStandby { standby in
                Console.progress("comparing")
                defer { Console.progressEnded() }
                let result = try await standby.compare()
                Console.progressEnded()
                output.show(json: result.json, text: result.text)
                guard result.differences > 0 else { return }
                throw Exit.negative.reporting("the standby differs: run `tenon standby resync`")
            }
        }
    }

    struct Resync: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resync",
            abstract: "Make the standby equal to the backup, after a gap or a difference.",
            discussion: """
                The follower reads all values, and writes those that differ. Meanwhile, readers see \
                the last whole state, but the standby cannot be promoted.
                """,
            example: "tenon standby resync")

        @OptionGroup var connection: ConnectionOptions
        @Flag(help: "Show the standby, but change nothing.") var dryRun = false
        @OptionGroup var output: Output

        func run() async throws {
            try await connection.withStandby { standby in
                Console.progress("copying the differences")
                defer { Console.progressEnded() }
                if !dryRun { try await standby.resync() }
                Console.progressEnded()
                try await output.show(standby)
            }
        }
    }

    struct Remove: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove", abstract: "End the pair for the cluster in --endpoints.",
            discussion: """
                The cluster keeps its data, and takes writes on its own, also if it was the standby. \
                Its follower exits. You need the role security. The two-person rule asks for \
                `tenon approval give promote`.
                """,
            example: "tenon standby remove --yes")

        @OptionGroup var connection: ConnectionOptions
        @Flag(help: "Show the pair, but change nothing.") var dryRun = false
        @Flag(help: "Confirm the end of the pair.") var yes = false
        @OptionGroup var output: Output

        func validate() throws {
            try require(
                dryRun || yes,
                "Afterwards, both clusters can take writes. Look at it with --dry-run, or add --yes."
            )
        }

        func run(with client: TenonClient) async throws {
            let side = try await Side(client)
            try await connection.requireApproval(of: GuardedAction(.promote), client)
            guard !dryRun else { return try await output.show(side) }
            try await client.direct(.standby(.unpair))
            try output.show(
                ["done": true],
                text:
                    "the cluster has no partner: shut down \(side.pairing.partnerEndpoints), or run "
                    + "this command there, too")
        }
    }
}

extension ArgumentHelp {
    static func endpoints(_ text: String) -> Self { Self(text, valueName: "host:port,…") }
}

extension ConnectionOptions {
    /// Returns the same identity for another cluster.
    func at(_ endpoints: String) -> ConnectionOptions {
        var other = self
        other.endpoints = endpoints
        return other
    }

    /// Runs `body` with a client of the partner.
    ///
    /// - Parameter isNeeded: false if the command goes on without the partner, and so waits briefly.
    func withPartner(of side: Side, isNeeded: Bool, _ body: (TenonClient) async throws -> Void)
        async throws
    {
        let partner = at(side.pairing.partnerEndpoints)
        guard !isNeeded else { return try await partner.withClient(body) }
        try await partner.withClient(defaultTimeout: .seconds(2), body)
    }

    /// Runs `body` with the standby: the named cluster, or else its partner.
    func withStandby(_ body: (inout Side) async throws -> Void) async throws {
        try await withClient { client in
            var own = try await Side(client)
            guard own.pairing.role != .standby else { return try await body(&own) }
            try await withPartner(of: own, isNeeded: true) { partner in
                var other = try await Side(partner, beside: own)
                guard other.pairing.role == .standby else {
                    throw InputError("no cluster is the standby: see `tenon standby status`")
                }
                try await body(&other)
            }
        }
    }
}

extension Side {
    func state() async throws -> PairState {
        PairState(pairing, of: directory, at: try await client.wallTime())
    }
}

extension Output {
    /// Prints the state of one cluster of a pair.
    func show(_ side: Side, adding line: String? = nil) async throws {
        let state = try await side.state()
        show(
            json: state.json,
            text: ([state.text] + [line].compactMap(\.self)).joined(separator: "\n"))
    }
}
