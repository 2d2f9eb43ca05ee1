import ArgumentParser
import Glibc
import SystemPackage
import TenonBackup
import TenonClient
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon standby fail-back`: makes the former primary the standby.
struct FailBackCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fail-back",
        abstract: "Make the former primary the standby, after a forced promotion.",
        discussion: """
            Name the former primary in --endpoints. The command stops its writes, and saves those \
            that the new primary lacks: one line of JSON for each key. Its follower then copies the \
            differences. Afterwards, `tenon standby switch-over` makes it the primary again. You need \
            the role operator and the verb export for all keyspaces, or the follower's certificate.
            """,
        example: "tenon standby fail-back --endpoints a1:7501 --from s3://bank/b --save lost.ndjson"
    )

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var backup: PartnerLocation
    @Option(help: .file("A new file for the lost writes.")) var save: String?
    @Flag(help: "Count the lost writes, but change nothing.") var dryRun = false
    @OptionGroup var output: Output

    func validate() throws {
        try require(dryRun || save != nil, "Give --save with the name of a new file, or --dry-run.")
    }

    func run() async throws {
        try Serve.plantRequestedFault()
        try await connection.withClient(defaultTimeout: .seconds(20)) { client in
            defer { Console.progressEnded() }
            var failBack = try await FailBack(
                of: Side(client), from: backup.target(), keys: backup.storedKeys())
            Console.progress("looking for lost writes")
            guard let save, !dryRun else {
                var count = 0
                try await failBack.findLostWrites { _ in count += 1 }
                return try show(count, in: nil, "keys with lost writes: \(count)")
            }
            var count: Int?
            if failBack.old.pairing.role != .standby {
                let file = try PrivateFile(new: save, option: "--save")
                try await failBack.fence()
                count = try await self.save(from: failBack, to: file)
            }
            let saved = count.map {
                "keys with lost writes: \($0), saved in \(Console.field(save))"
            }
            do {
                Console.progress("copying the differences")
                try await failBack.follow()
            } catch {
                Console.progressEnded()
                if let saved { Console.note(saved) }
                throw Exit.unknown.reporting("\(error); then repeat the command")
            }
            let lines = [
                saved ?? "no file is written, because the cluster had its role already",
                "the cluster is the standby",
            ]
            try show(count, in: count == nil ? nil : save, lines.joined(separator: "\n"))
        }
    }

    private func show(_ count: Int?, in file: String?, _ text: String) throws {
        Console.progressEnded()
        let fields: JSONFields = ["lostKeys": count, "file": file, "done": !dryRun]
        try output.show(fields, text: text)
    }

    /// The size of the lines that one call writes, in bytes.
    private static let bufferBytes = 1 << 20

    /// Writes the file durably, and only as a whole. Returns the number of its lines.
    private func save(from failBack: FailBack, to file: PrivateFile) async throws -> Int {
        let draft = PrivateFile(path: file.path + ".tmp")
        try draft.remove()
        defer { try? draft.remove() }
        var (count, lines) = (0, [UInt8]())
        do {
            let descriptor = try FileDescriptor.open(
                FilePath(draft.path), .writeOnly, options: [.create, .exclusiveCreate],
                permissions: .ownerReadWrite)
            defer { try? descriptor.close() }
            try await failBack.findLostWrites { write in
                count += 1
                write.json.write(to: &lines)
                lines.append(UInt8(ascii: "\n"))
                guard lines.count >= Self.bufferBytes else { return }
                try descriptor.writeAll(exchange(&lines, with: []))
            }
            try descriptor.writeAll(lines)
            guard fsync(descriptor.rawValue) == 0 else { throw Errno(rawValue: errno) }
        } catch let error as Errno {
            throw InputError("\(file.path) cannot be written: \(error)")
        }
        try file.replace(by: draft)
        return count
    }
}

extension FailBack.LostWrite {
    fileprivate var json: JSON {
        var members = [JSON.Member("keyspace", .string(keyspace)), .init("key", bytes: key)]
        if let (value, version) = written {
            members += [
                .init("value", bytes: value), .init("version", .integer(version.rawValue)),
                .init("time", .string(version.text)),
            ]
        } else {
            members.append(.init("deleted", .bool(true)))
        }
        if let due { members.append(.init("expiresAt", .string(due.text))) }
        if let kept { members.append(.init("kept", bytes: kept)) }
        return .object(members)
    }
}
