import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonRequests

struct Get: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get",
        abstract: "Print the value of a key.",
        discussion: """
            The read is linearizable: it returns the newest acknowledged value. The exit code is \
            1 if the key has no value.

            With --stale-within or --stale, the nearest replica answers. The command then prints \
            the possible age of the value to standard error, or as "stale" in the JSON.

            EXAMPLES
              tenon get alice
              tenon get alice --json
              tenon get session/4711 --ttl
              tenon get alice --stale-within 2s --locality city=shanghai,dc=sh1
              tenon get alice --stale
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @OptionGroup var age: StaleOptions
    @Option(help: .moment("Read the value that was current"))
    var at: MomentOption?
    @Flag(
        name: [.customLong("ttl"), .long],
        help: "Also print the remaining TTL: to standard error, or as \"expiresInMs\".")
    var lifetime = false
    @OptionGroup var output: Output
    @Argument(help: "The key.")
    var key: String

    func validate() throws {
        try require(!lifetime || at == nil, "Use only one of --ttl (--lifetime) and --at.")
    }

    /// Reads the key, and prints the notes that belong to the value.
    private func read(_ key: Bytes, in keyspace: Keyspace) async throws -> (JSON, StoredValue?) {
        guard lifetime else {
            let read = try await keyspace.read(
                key, at: at?.version, staleness: age.staleness)
            if !output.isJSON { StaleOptions.note(read.age, at: read.at) }
            return (AnswerJSON.got(read), read.value)
        }
        let read = try await keyspace.readWithLifetime(key, staleness: age.staleness)
        if !output.isJSON { StaleOptions.note(read.age, at: read.at) }
        if let value = read.value {
            output.note(
                value.expiresIn.map { "the value expires in \(Int($0 / .milliseconds(1))) ms" }
                    ?? "the value does not expire")
        }
        return (AnswerJSON.gotWithLifetime(read), read.value?.stored)
    }

    func run() async throws {
        let key = try form.key(key, "key")
        try await options.withKeyspace(locality: age.place.text) { keyspace in
            let (answer, value) = try await output.showingError {
                try await read(key, in: keyspace)
            }
            try output.show(json: answer, text: value.map { try form.field(of: $0.bytes, "value") })
            guard value != nil else {
                output.note("the key has no value")
                throw Exit.negative
            }
        }
    }
}

struct Delete: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a key, or all keys with a prefix.",
        discussion: """
            The exit code is 1 if the key has no value, or if a condition does not hold.

            With --prefix, the command succeeds even if there are no such keys. It deletes them \
            atomically if they lie in at most 32 tablets, and otherwise tablet by tablet.

            EXAMPLES
              tenon delete alice --if-version 115318341632000000
              tenon delete --prefix session/
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @OptionGroup var condition: ConditionOptions
    @OptionGroup var output: Output
    @Option(help: "Delete all keys with this prefix.")
    var prefix: String?
    @Argument(help: "The key.")
    var key: String?

    func validate() throws {
        try require((key == nil) != (prefix == nil), "Give either a key or --prefix.")
        try require(
            prefix.map { try form.key($0, "prefix") }?.isEmpty != true,
            "--prefix is empty, and would delete all keys: give a prefix.")
        guard try prefix == nil || condition.condition(form) == .none else {
            throw ValidationError("A condition needs a key: omit it, or omit --prefix.")
        }
    }

    func run() async throws {
        if let key { try await delete(try form.key(key, "key")) }
        if let prefix { try await delete(prefix: try form.prefix(prefix)) }
    }

    private func delete(prefix: some BytesConvertible) async throws {
        try await options.withKeyspace { keyspace in
            let deleted = try await output.showingError {
                try await keyspace.deleteRange(prefix: prefix)
            }
            output.show(json: AnswerJSON.deletedRange(deleted), text: "version \(deleted.version)")
            if !deleted.isAtomic {
                output.note("not atomic: the keys were deleted in \(deleted.points.count) parts")
            }
        }
    }

    private func delete(_ key: Bytes) async throws {
        let condition = try condition.condition(form)
        try await options.withKeyspace { keyspace in
            let deleted = try await output.showingError {
                try await keyspace.delete(key, if: condition)
            }
            output.show(json: AnswerJSON.deleted(deleted), text: "version \(deleted.version)")
            guard deleted.found else {
                output.note("the key has no value")
                throw Exit.negative
            }
        }
    }
}

extension Output {
    /// Runs a request. With `--json`, its error is also printed, in the form of `tenon pipe`.
    func showingError<Answer>(of request: () async throws -> Answer) async throws -> Answer {
        do {
            return try await request()
        } catch let error as TenonError {
            show(json: AnswerJSON.failure(error), text: nil)
            throw error
        }
    }
}
