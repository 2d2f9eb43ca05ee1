import ArgumentParser
import FoundationEssentials
import TenonAuthority
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// The folder of the certificate authority.
struct AuthorityOptions: ParsableArguments {
    private static let ownFolder = "./tenon-ca"

    @Option(
        help: .dir(
            "The folder of the CA (default: TENON_CA, ./tenon-ca, or that of the local cluster)."))
    var ca: String?

    private var named: String? { ca ?? ProcessInfo.processInfo.environment["TENON_CA"] }

    /// The place for a new CA.
    var new: Authority { Authority(named ?? Self.ownFolder) }

    /// The named CA, or else the first CA that exists.
    var existing: Authority {
        guard let cluster = OwnCluster.here else { return new }
        let local = Authority(cluster.path + "/certs")
        return named == nil && !new.exists && local.exists ? local : new
    }
}

/// The options of a command that needs the CA and the running cluster.
struct OfficeOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var authority: AuthorityOptions
    @OptionGroup var change: ChangeOptions

    /// Runs `body`, and prints each step.
    func withOffice(_ body: (CertificateOffice, TenonClient) async throws -> Void) async throws {
        try await connection.withClient { client in
            let found = authority.existing
            guard try found.trusted()[0].domain == connection.certificateFolder().load().domain
            else {
                throw InputError(
                    "the CA in \(found.path) belongs to another cluster: give --ca DIR")
            }
            try await body(
                CertificateOffice(found, client) { [change] in change.output.say($0) }, client)
        }
    }
}

/// The options of a command that changes the access rules.
struct AccessChangeOptions: ParsableArguments {
    /// The largest number of tablets that an error names.
    private static let tabletsNamedMax = 20

    @OptionGroup var connection: ConnectionOptions
    @Option(help: .time("How long to wait until all tablets follow (default: 30s)."))
    var wait: TimeOption?
    @OptionGroup var mode: ChangeOptions

    /// Connects, and calls ``carryOut(_:_:to:saying:hasIfExists:)``.
    func carryOut(_ order: AccessOrder, to effect: String, saying success: String) async throws {
        try await connection.withClient {
            try await carryOut(order, $0, to: effect, saying: success)
        }
    }

    /// Gives the order, and prints `success` when the change is in force everywhere (Rule P1). A dry
    /// run prints `effect`, and ends the command.
    ///
    /// - Parameter hasIfExists: whether a repeat needs the flag of ``AbsenceOption``.
    /// - Throws: ``Exit/negative`` if a tablet may still serve by the old rules.
    func carryOut(
        _ order: AccessOrder, _ client: TenonClient, to effect: String, saying success: String?,
        hasIfExists: Bool = false
    ) async throws {
        try await mode.stopIfDry(.access(order), client, before: effect)
        let remedy = Self.remedy(hasIfExists: hasIfExists)
        let report = try await client.changeAccess(order, patience: wait?.duration ?? .seconds(30))
        guard let report else {
            throw Exit.unknown.reporting(
                "the change is committed, but this client may no longer ask whether all tablets "
                    + "follow: \(remedy) as another principal with the role security")
        }
        await report.warnOfSafeguards(after: order, client)
        try present(report, remedy: remedy)
        if let success { try mode.conclude(success) }
    }

    /// Returns the advice after a committed change that may not be in force everywhere.
    static func remedy(hasIfExists: Bool) -> String {
        "repeat the command" + (hasIfExists ? " with --if-exists" : "")
    }

    private func present(_ report: AccessReport, remedy: String) throws {
        let nodes = report.nodesBehind + report.nodesSilent
        if !nodes.isEmpty {
            Console.note(
                "note: no answer from \(nodes.joined(separator: ", ")); stale reads there "
                    + "may follow the old rules"
            )
        }
        guard !report.tabletsBehind.isEmpty else { return }
        let named = report.tabletsBehind.prefix(Self.tabletsNamedMax).map { "\($0)" }.joined(
            separator: ", ")
        throw Exit.negative.reporting(
            "the change is committed, but \(report.tabletsBehind.count) tablets may still "
                + "serve by the "
                + "old rules: \(named). See `tenon status`, then \(remedy)")
    }
}

/// The option of a command that takes rights away. A misspelt name must not look like a success.
struct AbsenceOption: ParsableArguments {
    @Flag(help: "Succeed even if there is nothing to remove, as when the command is repeated.")
    var ifExists = false

    /// Throws `absence`, unless the subject exists or may be absent.
    func require(exists: Bool, or absence: @autoclosure () -> String) throws(InputError) {
        guard !exists, !ifExists else { return }
        throw InputError("\(absence()): check the spelling, or add --if-exists")
    }
}

/// An end date on the command line: the end of a day in UTC, or a time.
struct EndDateOption: ExpressibleByArgument {
    static let help = ArgumentHelp(
        "The last day in UTC, or the end: 2027-06-30, 2027-06-30T12:00:00Z, never.",
        valueName: "date")

    let time: WallTime

    init?(argument: String) {
        guard let time = argument == "never" ? .never : WallTime(endDate: argument) else {
            return nil
        }
        self.time = time
    }
}

/// The name of a principal or a role on the command line.
struct NameArgument: ExpressibleByArgument, CustomStringConvertible {
    let description: String

    init?(argument: String) {
        guard Limits.isName(argument) else { return nil }
        description = argument
    }
}

extension Directory {
    /// Returns the node with a name.
    func member(named name: String) throws(InputError) -> Directory.Node {
        guard let node = node(named: name) else {
            throw InputError("there is no node \(name): see `tenon node list`")
        }
        return node
    }
}
