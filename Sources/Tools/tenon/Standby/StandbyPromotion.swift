import ArgumentParser
import TenonBackup
import TenonClient
import TenonOperations
import TenonTerminal
import TenonText
import TenonWire

extension StandbyCommand {
    struct SwitchOver: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "switch-over",
            abstract: "Exchange the roles, without the loss of a write.",
            discussion: """
                The command compares both sides while they serve. Then the primary stops its writes, \
                the standby applies the last round, and takes over. If that round does not arrive, \
                the primary takes writes again. After an interruption, repeat the command, or add \
                --take-back. You need the role operator. The two-person rule asks for `tenon \
                approval give promote` on the standby.
                """,
            example: "tenon standby switch-over --to b1:7501,b2:7501,b3:7501")

        @OptionGroup var options: PromotionOptions
        @Option(help: .time("The longest wait for the last round (default: 30s)."))
        var wait: TimeOption?
        @Flag(help: "End an unfinished switch-over, so that the primary takes writes again.")
        var takeBack = false

        func validate() throws {
            try require(!takeBack || !options.dryRun, "Give only one of --take-back and --dry-run.")
        }

        func run() async throws {
            try await options.run(needsApproval: !takeBack, needsPartner: true) { promotion in
                let unchanged = options.remark(ifPrimary: promotion.new)
                guard !takeBack else {
                    guard try await promotion.takeBack() else {
                        throw InputError(
                            "the cluster is the primary already: repeat without --take-back")
                    }
                    return "no switch-over is under way now, and the primary is the same as before"
                }
                guard !options.dryRun else {
                    try await promotion.rehearseSwitchOver()
                    return unchanged ?? "the switch-over can run; it first compares both sides"
                }
                try await promotion.switchOver(patience: wait?.duration ?? .seconds(30))
                return promotion.pause.map {
                    "no write is lost; writes paused for \(JSON.decimal($0.inSeconds, digits: 1).text) s"
                } ?? unchanged ?? "the switch-over is complete"
            }
        }
    }

    struct Promote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "promote",
            abstract: "Make the standby the primary by force, in a disaster.",
            discussion: """
                The standby applies the rounds that the backup has, also those within its delay. \
                Later writes of the old primary are lost, and the command prints their window. The \
                window stays open until the old primary is fenced. You need the role operator. The \
                two-person rule asks for `tenon approval give promote`.

                EXAMPLES
                  tenon standby promote --to b1:7501,b2:7501 --dry-run
                  tenon standby promote --to b1:7501,b2:7501 --at 2030-01-31T08:15:00Z --yes
                """)

        @OptionGroup var options: PromotionOptions
        @Option(help: .moment("Stop at the primary's state")) var at: MomentOption?
        @Flag(help: "Confirm that writes can be lost.") var yes = false

        func validate() throws {
            try require(
                options.dryRun || yes,
                "This can lose writes: `tenon standby switch-over` does not. Look at it with "
                    + "--dry-run, or add --yes.")
        }

        func run() async throws {
            try await options.run(needsApproval: true, needsPartner: false) { promotion in
                let unchanged = options.remark(ifPrimary: promotion.new)
                guard !options.dryRun else {
                    try await promotion.rehearseForce(at: at?.version)
                    guard promotion.new.pairing.role == .standby else { return unchanged }
                    let newest = promotion.new.progress.newest
                    return "the promotion would lose the writes after "
                        + min(at?.version ?? newest, newest).text
                }
                return try await promotion.force(at: at?.version)
                    ? unchanged
                        ?? "to make the old primary the standby, run `tenon standby fail-back` for it"
                    : "the old primary may still take writes: shut it down, or let its follower read "
                        + "the backup of this cluster"
            }
        }
    }
}

/// The options and the frame of a command that changes the primary.
struct PromotionOptions: ParsableArguments {
    @Option(help: .endpoints("Addresses of the cluster that becomes the primary.")) var to: String
    @OptionGroup var connection: ConnectionOptions
    @Flag(help: "Check the clusters, but change nothing.") var dryRun = false
    @OptionGroup var output: Output

    /// Returns the result of a repeated command, or of one with the wrong cluster in --to.
    func remark(ifPrimary side: Side) -> String? {
        side.pairing.role == .primary
            ? "the cluster in --to was the primary already: see `tenon standby status`" : nil
    }

    /// - Parameter body: returns the last line of the result.
    func run(
        needsApproval: Bool, needsPartner: Bool, _ body: (inout Promotion) async throws -> String?
    ) async throws {
        try Serve.plantRequestedFault()
        let connection = connection.at(to)
        try await connection.withClient { client in
            let new = try await Side(client)
            if needsApproval, new.pairing.role != .primary, new.pairing.role != .promoting {
                try await connection.requireApproval(of: GuardedAction(.promote), client)
            }
            try await connection.withPartner(of: new, isNeeded: needsPartner) { partner in
                var promotion = Promotion(of: new, partner: partner, note: Console.note)
                do {
                    let line = try await body(&promotion)
                    try await output.show(promotion.new, adding: line)
                } catch  where promotion.isUnfinished {
                    let role = promotion.new.pairing.role.name
                    throw Exit.unknown.reporting(
                        "\(error); the change is unfinished, and \(to) has the role \(role): repeat the "
                            + "command, or see `tenon standby status`")
                }
            }
        }
    }
}
