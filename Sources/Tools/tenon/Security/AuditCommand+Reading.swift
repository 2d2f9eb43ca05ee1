import ArgumentParser
import TenonAudit
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// The commands that read the records. They need the role `auditor`.
extension AuditCommand {
    struct List: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Print events, oldest first.",
            discussion: """
                The command does not check signatures: see `tenon audit verify`.

                EXAMPLES
                  tenon audit list --principal payments --key sh/4711
                  tenon audit list --json --follow
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var range: RecordRange
        @Option(help: "Print only the events of this principal.") var principal: String?
        @Option(help: "Print only the events with this key or tuple; %XX stands for any byte.")
        var key: String?
        @Option(help: "Print only the events with this verb, such as login or put.") var verb:
            String?
        @Flag(help: "Print only denials.") var denied = false
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let digest = try await keyDigest(client)
            let keyspaces = Dictionary(
                try await client.accessReport().keyspaces.map { ($0.id, $0.name) }
            ) { first, _ in first }
            let stream = OutputStream()
            try await range.read(client) { stored in
                let record = try AuditRecord(stored: stored.bytes, number: stored.number)
                for event in record.events where isWanted(event, digest) {
                    let line = EventLine(event: event, record: record, keyspaces: keyspaces)
                    try await stream.write(output.line(json: line.json, text: line.text))
                }
            }
            try await stream.flush()
        }

        private func keyDigest(_ client: TenonClient) async throws -> Bytes? {
            guard let key else { return nil }
            guard let bytes = Bytes(escaped: key) else {
                throw ValidationError("Write %25 for a % in the key.")
            }
            return try await client.auditDigest(of: bytes)
        }

        private func isWanted(_ event: AuditEvent, _ digest: Bytes?) -> Bool {
            guard event.principal == principal ?? event.principal, event.verb == verb ?? event.verb
            else { return false }
            return (!denied || event.outcome == .denied) && digest.map(event.keys.contains) ?? true
        }
    }

    struct Export: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write the signed records to standard output.",
            discussion: """
                `tenon audit verify FILE` checks the file without a cluster. With --follow, the \
                file gets a signed line each time that it has caught up.
                """,
            example: "tenon audit export > audit.log")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var range: RecordRange

        func run(with client: TenonClient) async throws {
            let (folder, output) = (try connection.certificateFolder(), OutputStream())
            var (first, unsigned): (UInt64?, AuditLog.Stored?) = (nil, nil)
            try await range.read(client) { stored in
                (first, unsigned) = (first ?? stored.number, stored)
                try await output.write(AuditExport.line(of: stored.bytes))
            } caughtUp: {
                guard let first, let last = unsigned.take() else { return }
                try await output.write(
                    AuditExport.lastLine(first: first, head: last.head, as: folder.load()))
            }
            try await output.flush()
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Check that no record was changed, moved or removed.",
            discussion: """
                The exit code is 1 if the log has a flaw. The message names the first bad record.

                EXAMPLES
                  tenon audit verify
                  tenon audit verify audit.log --authorities ca.pem
                """)

        @OptionGroup var connection: ConnectionOptions
        @Argument(help: "A file from `tenon audit export` (default: the log of the cluster).")
        var file: String?
        @Option(
            help: "An earlier output of `tenon audit head`. The option may be repeated.",
            transform: Verify.head)
        var head: [AuditHead] = []
        @Option(help: .file("The CAs to trust (default: those of --certs)."))
        var authorities: String?
        @OptionGroup var output: Output

        private static func head(_ text: String) throws -> AuditHead {
            guard let head = AuditHead(text: text) else {
                throw ValidationError("Write NUMBER:DIGEST.")
            }
            return head
        }

        func run() async throws {
            guard let file else { return try await connection.withClient(verifyCluster) }
            try await reportingErrors(isOrder: false) {
                var verifier = AuditExport.Verifier(
                    try newVerifier())
                var lines = try InputLines(path: file)
                while let line = try await lines.nextText() { try verifier.take(line: line) }
                try present(verifier.chain, exporter: verifier.finish())
            }
        }

        private func verifyCluster(_ client: TenonClient) async throws {
            let heads = try await client.auditHeads {
                Console.note(
                    "note: \($0.name) does not answer, so its newest record is not checked")
            }
            var verifier = try newVerifier(nodeHeads: heads)
            defer { Console.progressEnded() }
            try await AuditLog(client).read(from: 1) { stored in
                try verifier.take(stored.bytes)
                if stored.number % 1_000 == 0 { Console.progress("record \(stored.number)") }
            }
            try verifier.finish()
            try present(verifier, exporter: nil)
        }

        private func newVerifier(nodeHeads: [AuditHead] = []) throws -> ChainVerifier {
            try connection.auditVerifier(
                trusting: authorities, expecting: head, unlessTrimmed: nodeHeads)
        }

        private func present(_ chain: ChainVerifier, exporter: Holder?) throws {
            let first = chain.first ?? 0
            let answer: JSONFields = [
                "first": first, "head": chain.head.text, "events": chain.eventCount,
                "eventsLost": chain.lostEventCount, "exportedBy": exporter.map { "\($0)" },
            ]
            try output.show(
                answer,
                text:
                    "records \(first) to \(chain.head.number) are whole: \(chain.eventCount) events"
                    + (exporter.map { ", exported by \($0)" } ?? ""))
            if chain.lostEventCount > 0 {
                output.say("nodes had to drop \(chain.lostEventCount) more events")
            }
        }
    }
}

extension ConnectionOptions {
    /// Returns a verifier that trusts the CAs in the file `path`, or else those of the client.
    func auditVerifier(
        trusting path: String?, expecting heads: [AuditHead] = [],
        unlessTrimmed recent: [AuditHead] = []
    ) throws -> ChainVerifier {
        ChainVerifier(
            trusting: try trustedAuthorities(or: path),
            in: path == nil ? try certificateFolder().load().domain : nil, expecting: heads,
            unlessTrimmed: recent)
    }
}

/// The records that a command reads.
struct RecordRange: ParsableArguments {
    /// The time between two looks at the end of the log.
    private static let followInterval = Duration.milliseconds(500)

    @Option(help: "The number of the first record.") var from: UInt64 = 1
    @Flag(help: "Continue with new records until the command is stopped.") var follow = false

    /// Passes each record to `body`, and calls `caughtUp` each time that the end is reached.
    func read(
        _ client: TenonClient, _ body: (AuditLog.Stored) async throws -> Void,
        caughtUp: () async throws -> Void = {}
    ) async throws {
        var next = from
        repeat {
            do {
                try await AuditLog(client).read(from: next) { stored in
                    try await body(stored)
                    next = stored.number + 1
                }
                try await caughtUp()
            } catch let error as TenonError where follow && error.kind == .unavailable {
                Console.note("note: \(error); trying again")
            }
            if follow { try await Task.sleep(for: Self.followInterval) }
        } while follow
    }
}

/// An event as a line of `tenon audit list`.
struct EventLine {
    let event: AuditEvent
    let record: AuditRecord
    let keyspaces: [KeyspaceID: String]

    private var keyspace: String? {
        event.keyspace == .directory ? nil : keyspaces[event.keyspace] ?? "#\(event.keyspace)"
    }

    var text: String {
        let fields = [
            event.time.text, event.principal.isEmpty ? "-" : event.principal,
            event.address.isEmpty ? "-" : event.address, "\(event.outcome)", event.verb,
            keyspace ?? "", event.detail, event.repeats > 1 ? "(\(event.repeats) times)" : "",
        ]
        // Clients choose parts of the detail, so a control character could forge a line.
        return TerminalText.field(fields.filter { !$0.isEmpty }.joined(separator: "  "))
    }

    var json: JSON {
        [
            "record": .integer(record.number), "node": .integer(record.origin.node.rawValue),
            "time": .string(event.time.text),
            "principal": .string(event.principal), "address": .string(event.address),
            "verb": .string(event.verb), "outcome": .string("\(event.outcome)"),
            "keyspace": keyspace.map(JSON.string) ?? .null,
            "keys": .array(event.keys.map { .string($0.hexadecimalText) }),
            "number": .string("\(event.number)"), "repeats": .integer(event.repeats),
            "detail": .string(event.detail),
        ]
    }
}
