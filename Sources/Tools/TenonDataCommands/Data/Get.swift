import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonRequests

struct Get: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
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
    @Flag(help: "Print JSON.")
    var json = false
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
            if !json { StaleOptions.note(read.age, at: read.at) }
            return (AnswerJSON.got(read), read.value)
        }
        let read = try await keyspace.readWithLifetime(key, staleness: age.staleness)
        if !json { StaleOptions.note(read.age, at: read.at) }
        if !json, let value = read.value {
            Console.note(
                value.expiresIn.map { "the value expires in \(Int($0 / .milliseconds(1))) ms" }
                    ?? "the value does not expire")
        }
        return (AnswerJSON.gotWithLifetime(read), read.value?.stored)
    }

    func run() async throws {
        let key = try form.key(key, "key")
        try await options.withKeyspace(locality: age.place.text) { keyspace in
            var isFound = false
            try await printing(json: json) {
                let (answer, value) = try await read(key, in: keyspace)
                isFound = value != nil
                let text = try json ? nil : value.map { try form.field(of: $0.bytes, "value") }
                return (answer, text)
            }
            guard isFound else {
                if !json { Console.note("the key has no value") }
                throw Exit.negative
            }
        }
    }
}

struct Delete: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Delete a key, or all keys with a prefix.",
        discussion: """
            The exit code is 1 if the key has no value, or if a condition does not hold.

            With --prefix, each tablet deletes its keys in one atomic write. The command then \
            succeeds even if there are no such keys.

            EXAMPLES
              tenon delete alice --if-version 115318341632000000
              tenon delete --prefix session/
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: ByteForm
    @OptionGroup var condition: ConditionOptions
    @Flag(help: "Print JSON.")
    var json = false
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
            try await printing(json: json) {
                let deleted = try await keyspace.deleteRange(prefix: prefix)
                return (AnswerJSON.deletedRange(deleted), "version \(deleted.version)")
            }
        }
    }

    private func delete(_ key: Bytes) async throws {
        let condition = try condition.condition(form)
        try await options.withKeyspace { keyspace in
            var isFound = false
            try await printing(json: json) {
                let deleted = try await keyspace.delete(key, if: condition)
                isFound = deleted.found
                return (AnswerJSON.deleted(deleted), "version \(deleted.version)")
            }
            guard isFound else {
                if !json { Console.note("the key has no value") }
                throw Exit.negative
            }
        }
    }
}

/// Prints the answer of `body`, as JSON or as text. With `json`, an error is printed as JSON too,
/// in the form of `tenon pipe`.
func printing(json: Bool, _ body: () async throws -> (JSON, String?)) async throws {
    do {
        let (answer, text) = try await body()
        if json { print(answer.text) } else if let text { print(text) }
    } catch let error as TenonError where json {
        print(AnswerJSON.failure(error).text)
        throw error
    }
}
