import ArgumentParser
import TenonAudit
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon proof`: proves who has written a value (Rule H3).
struct ProofCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "proof",
        abstract: "Prove who has signed a value.",
        discussion: """
            The value must have been written after `tenon keyspace signatures`.

            EXAMPLES
              tenon proof orders 4711 > proof.json
              tenon proof verify proof.json --authorities ca.pem
            """,
        subcommands: [Create.self, Verify.self], defaultSubcommand: Create.self)
}

extension ProofCommand {
    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Write the proof of a value to standard output (the default).",
            discussion: """
                The command needs the role auditor, and the right to read the key. The exit code is \
                1 if the key has no signed value. To prove a value that the cluster no longer has, \
                give both --value-file and --at.
                """,
            example: "tenon proof orders 4711 > proof.json")

        @OptionGroup var connection: ConnectionOptions
        @Option(
            help: ArgumentHelp(
                "Prove the value that was current at this version.", valueName: "version"))
        var at: UInt64?
        @Option(help: .file("The exact bytes that the write of version --at has put."))
        var valueFile: String?
        @Flag(help: "The key is in base64.") var base64 = false
        @OptionGroup var form: KeyForm
        @Argument(help: "The keyspace.") var keyspace: String
        @Argument(help: "The key.") var key: String

        func validate() throws {
            try require(valueFile == nil || at != nil, "--value-file needs --at.")
        }

        func run() async throws {
            guard let key = base64 ? Base64.decode(key) : try form.key(key, "key").tenonBytes else {
                throw ValidationError("The key is not base64.")
            }
            try await connection.withClient(isOrder: false) { client in
                let auditor = try connection.certificateFolder().load()
                let search = ProofSearch(
                    for: try await value(of: key, client), of: key, in: keyspace, client)
                let proof = try await search.run(as: auditor) { Console.progress("record \($0)") }
                Console.progressEnded()
                guard let proof else {
                    throw Exit.negative.reporting(
                        "the audit log has no signed put of this value: it is older than `tenon "
                            + "keyspace signatures`, it is a sum, or its record was trimmed")
                }
                print(proof.json.text)
            }
        }

        private func value(of key: Bytes, _ client: TenonClient) async throws -> StoredValue {
            if let valueFile, let at {
                return StoredValue(
                    bytes: try PrivateFile(path: valueFile).read(), version: Version(at))
            }
            guard
                let value = try await client.keyspace(keyspace).get(key, at: at.map { Version($0) })
            else {
                throw Exit.negative.reporting("the key has no value")
            }
            return value
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Check a proof, without a cluster.",
            discussion: """
                The exit code is 1 if the proof fails. For a transaction over tablets, the proof \
                shows only the signature, and the JSON has provesCommit: false.
                """,
            example: "tenon proof verify proof.json --authorities ca.pem")

        @Argument(help: "A file from `tenon proof`.") var file: String
        @Option(help: .file("The CAs to trust.")) var authorities =
            "ca.pem"
        @OptionGroup var output: Output

        func run() async throws {
            try await reportingErrors(isOrder: false) {
                let bytes = try PrivateFile(path: file).read()
                let trusted = PrivateFile(path: authorities)
                guard trusted.exists else {
                    throw InputError(
                        "there is no file \(authorities): name the cluster's ca.pem in --authorities"
                    )
                }
                do {
                    let proof = try WriteProof(file: bytes)
                    present(proof, try proof.verify(trusting: trusted.certificates()))
                } catch let flaw as WriteProof.Flaw {
                    output.show(json: ["valid": false, "problem": .string("\(flaw)")], text: nil)
                    throw Exit.negative.reporting("the proof fails: \(flaw)")
                }
            }
        }

        private func present(_ proof: WriteProof, _ found: WriteProof.Findings) {
            let facts: [JSON.Member] = [
                JSON.Member("keyspace", .string(proof.keyspace)),
                JSON.Member("key", bytes: proof.key),
                JSON.Member("value", bytes: proof.value),
                JSON.Member("signer", .string(found.event.principal)),
                JSON.Member("certificate", .string(found.serial)),
                JSON.Member("cluster", .string("\(found.cluster)")),
                JSON.Member("time", .string(found.event.time.text)),
                JSON.Member("version", found.version.map { .string("\($0)") } ?? .null),
                JSON.Member("record", .integer(found.record)),
                JSON.Member("head", .string(found.head.text)),
            ]
            let effect = JSON.Member("provesCommit", .bool(found.version != nil))
            let verdict =
                found.version == nil ? "only the signature is proved" : "the proof is valid"
            output.show(
                json: .object([JSON.Member("valid", true), effect] + facts),
                text: "\(verdict): \(found.event.principal) has signed this value")
            // As JSON, a value cannot forge a line.
            for fact in facts where fact.value != .null {
                output.say("  \(fact.name): \(fact.value.text)")
            }
            if found.version == nil {
                output.say(
                    "it is part of a transaction over tablets: it may never have been committed")
            }
        }
    }
}
