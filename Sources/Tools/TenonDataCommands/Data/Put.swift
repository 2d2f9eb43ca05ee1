import ArgumentParser
import FoundationEssentials
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonRequests

struct Put: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "put",
        abstract: "Set the value of a key.",
        discussion: """
            The command prints the version of the write. The exit code is 1 if a condition does \
            not hold, and 3 if the outcome is unknown: then read the key.

            EXAMPLES
              tenon put alice 100
              tenon put alice 90 --if-value 100
              tenon put session/4711 alice --ttl 30s
              gzip -c notes | base64 -w0 | tenon put bm90ZXM= - --base64
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @OptionGroup var condition: ConditionOptions
    @Option(
        name: [.customLong("ttl"), .long],
        help: .time("Delete the value after this time: 500ms, 30s, 2h."),
        transform: TimeOption.lifetime)
    var expiresIn: TimeSpan?
    @OptionGroup var output: Output
    @Argument(help: "The key.")
    var key: String
    @Argument(help: "The value; - reads standard input.")
    var value: String

    func run() async throws {
        let key = try form.key(key, "key")
        let condition = try condition.condition(form)
        try await options.withKeyspace { keyspace in
            let value = try await value == "-" ? standardInput() : form.bytes(of: value, "value")
            let written = try await output.showingError {
                if let expiresIn {
                    try await keyspace.write(key, value, lifetime: expiresIn, if: condition)
                } else {
                    try await keyspace.write(key, value, if: condition)
                }
            }
            output.show(json: AnswerJSON.written(written), text: "version \(written.value)")
        }
    }

    private func standardInput() async throws -> Bytes {
        let input = try InputLines(path: "-")
        var data = Data()
        // One byte more than the limit reveals a value that is too long.
        while data.count < inputBytesMax, case let piece = try await input.nextPiece(),
            !piece.isEmpty
        {
            data += piece
        }
        guard data.count < inputBytesMax else {
            throw InputError("the value has more than \(Limits.valueBytesMax) bytes")
        }
        guard let text = String(data: data, encoding: .utf8) else {
            throw InputError("the value is not UTF-8: encode it in base64 and use --base64")
        }
        return try form.isBase64
            ? form.bytes(of: text.filter { !$0.isWhitespace }, "value") : Bytes(text)
    }

    private var inputBytesMax: Int { Limits.valueBytesMax * (form.isBase64 ? 2 : 1) + 1 }
}

/// The conditions of a put or a delete.
struct ConditionOptions: ParsableArguments {
    @Flag(help: "Write only if the key has no value.")
    var ifAbsent = false
    @Option(help: ArgumentHelp("Write only if the value has this version.", valueName: "n"))
    var ifVersion: UInt64?
    @Option(help: ArgumentHelp("Write only if this is the current value.", valueName: "value"))
    var ifValue: String?

    func validate() throws {
        let given = [ifAbsent, ifVersion != nil, ifValue != nil].count { $0 }
        try require(given <= 1, "Use only one of --if-absent, --if-version and --if-value.")
    }

    /// The condition that the options state.
    func condition(_ form: ByteForm) throws -> Condition {
        if ifAbsent { return .absent }
        if let ifVersion { return .version(Version(ifVersion)) }
        if let ifValue { return .value(try form.bytes(of: ifValue, "value of --if-value")) }
        return .none
    }
}
