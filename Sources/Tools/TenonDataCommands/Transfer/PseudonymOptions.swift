import ArgumentParser
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonTransfer

/// The options of an export that hides persons.
struct PseudonymOptions: ParsableArguments {
    /// The size of a pseudonym before it becomes hexadecimal, and the least size of a secret.
    private static let pseudonymBytes = 16
    private static let secretBytesMin = 32

    @Option(
        help: ArgumentHelp(
            "Replace these fields of JSON values by pseudonyms: name,owner.iban",
            valueName: "fields"))
    var pseudonymize: [String] = []
    @Flag(help: "Replace each key behind --prefix by a pseudonym.")
    var pseudonymizeKeys = false
    @Option(help: .file("The secret of the pseudonyms, from `openssl rand -hex 32`."))
    var pseudonymSecret: String?

    private var fields: [String] {
        pseudonymize.flatMap { $0.split(separator: ",", omittingEmptySubsequences: false) }.map(
            String.init)
    }

    func validate() throws {
        try require(
            (pseudonymizeKeys || !fields.isEmpty) == (pseudonymSecret != nil),
            "Give --pseudonym-secret together with --pseudonymize or --pseudonymize-keys.")
        try require(!fields.contains(""), "--pseudonymize has an empty field.")
    }

    /// Returns the function that changes each record of an export; nil for a plain export.
    ///
    /// It first reads until each field has occurred. A misspelled field would stay readable.
    func prepare(for range: ScanRange, at version: Version, in keyspace: Keyspace) async throws
        -> ((inout TransferRecord) throws -> Void)?
    {
        guard var pseudonyms = try pseudonyms() else { return nil }
        var count = 0
        for try await item in keyspace.scan(range, at: version) {
            _ = try Self.value(item.value.bytes, of: item.key, &pseudonyms)
            if pseudonyms.unseen.isEmpty { break }
            count += 1
            if count % 1_000 == 0 { Console.progress("looking for the fields in \(count) records") }
        }
        Console.progressEnded()
        if count > 0, let field = pseudonyms.unseen.min() {
            throw InputError(
                "no value has the field \"\(field)\": write its whole path, as in owner.iban")
        }
        return { record in
            record.value = try Self.value(record.value, of: record.key, &pseudonyms)
            guard pseudonymizeKeys else { return }
            record.key = try pseudonyms.replacing(key: record.key, behind: range.from.count)
        }
    }

    private func pseudonyms() throws -> Pseudonyms? {
        guard let pseudonymSecret else { return nil }
        let secret = try PrivateFile(path: pseudonymSecret).read().withoutTextMarks
        // Another encoding of the same secret would silently give other pseudonyms.
        guard secret.count >= Self.secretBytesMin,
            secret.array.allSatisfy({ $0 >= 0x20 && $0 < 0x7F })
        else {
            throw InputError(
                "\(pseudonymSecret) must be one line of at least \(Self.secretBytesMin) ASCII "
                    + "characters: create it with `openssl rand -hex 32`")
        }
        let keyed = try KeyedDigest(secret: Secret(secret))
        return Pseudonyms(for: fields) {
            try keyed.digest(of: $0, count: Self.pseudonymBytes).hexadecimalText
        }
    }

    private static func value(_ value: Bytes, of key: Bytes, _ pseudonyms: inout Pseudonyms) throws
        -> Bytes
    {
        do {
            return try pseudonyms.replacingFields(of: value)
        } catch let shape as Pseudonyms.OtherShape {
            throw InputError(
                "the export is incomplete, because \(shape.path) in the value of \(key) is no "
                    + "object, and would stay readable: add --pseudonymize \(shape.path)")
        } catch let error as JSONError {
            throw InputError(
                "the export is incomplete, because the value of \(key) has no JSON fields "
                    + "(\(error)): leave the key out with --prefix")
        }
    }
}
