import ArgumentParser
import TenonTerminal
import TenonText
import TenonWire

/// The quota of a keyspace, as options of `create` and `alter`.
struct QuotaOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Requests per second on all nodes together: 5000, none (default: none). Further "
                + "requests wait briefly, or get `overloaded`.", valueName: "rate"),
        transform: { try limit($0, UInt64($0), "a number above 0") })
    var maxRate: UInt64?
    @Option(
        help: .size(
            "The size of one copy of the live data: 10GiB, none (default: none). Above it, writes "
                + "get `quotaExceeded`; reads and deletes still work."),
        transform: { try limit($0, ByteSize.bytes(of: $0), "a size such as 512MiB or 10GiB") })
    var maxBytes: UInt64?
    @Option(help: "The share of a busy node beside other keyspaces, from 1 to 100 (default: 1).")
    var weight: UInt64?

    /// Returns the number of a limit, or 0 for `none`.
    private static func limit(_ text: String, _ number: UInt64?, _ form: String) throws -> UInt64 {
        if text == "none" { return 0 }
        guard let number, number > 0 else { throw ValidationError("give \(form), or none") }
        return number
    }

    /// The options that the command line changes.
    var changes: TenonWire.KeyspaceOptions {
        var options = TenonWire.KeyspaceOptions()
        options[number: .rateMax] = maxRate
        options[number: .bytesMax] = maxBytes
        options[number: .weight] = weight
        return options
    }

    func validate() throws {
        try require(weight != 0, "--weight: give 1 to \(KeyspaceQuota.weightBound)")
        if let problem = KeyspaceQuota.problem(in: changes) { throw ValidationError(problem) }
    }
}
