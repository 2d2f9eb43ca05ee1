import ArgumentParser
import TenonClient
import TenonCore
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon debug`: material for a report of a problem.
struct DebugCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "debug",
        abstract: "Collect material for a report of a problem.",
        example: "tenon debug bundle",
        subcommands: [Bundle.self])
}

extension DebugCommand {
    struct Bundle: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "bundle",
            abstract: "Pack status, metrics, events and logs of all nodes into a tar file.",
            discussion: """
                The file contains no keys, values or secrets. It does contain the names of nodes, \
                keyspaces and principals, and their addresses. If a node does not answer, the file \
                says so, and the command still succeeds.
                """,
            example: "tenon debug bundle --out tenon-bundle.tar")

        /// The folder that the archive unpacks to.
        private static let root = "tenon-bundle"

        @OptionGroup var connection: ConnectionOptions
        @Option(help: "The file to write.") var out = "tenon-bundle.tar"

        func run(with client: TenonClient) async throws {
            let (directory, status) = (
                try await client.describe(), try await StatusReport(asking: client)
            )
            var archive = TarArchive(at: .now)
            archive.add("status.txt", in: Self.root, Array(status.table.utf8))
            archive.add("status.json", in: Self.root, status.json.bytes)
            let check = TopologyCheck(directory, as: status)
            archive.add("topology.txt", in: Self.root, Array(check.text.utf8))
            let answers = await client.askEach(directory.nodes) { node throws(TenonError) in
                try await Self.files(of: node, client)
            }
            var complete = 0
            for (node, answer) in zip(directory.nodes, answers) {
                // A node chooses its own name, which must not lead out of the folder.
                let folder = "\(Self.root)/\(Limits.isName(node.name) ? node.name : "\(node.id)")"
                do {
                    for (name, bytes) in try answer.get() {
                        archive.add(name, in: folder, bytes)
                    }
                    complete += 1
                } catch {
                    Console.note("note: \(node.name) is missing: \(error)")
                    archive.add("missing.txt", in: folder, Array("\(error)\n".utf8))
                }
            }
            try PrivateFile(path: out).write(Bytes(archive.bytes))
            print("\(Console.field(out)): \(complete) of \(answers.count) nodes")
        }

        private static func files(of node: Directory.Node, _ client: TenonClient)
            async throws(TenonError) -> [(name: String, bytes: [UInt8])]
        {
            func lines(_ objects: [JSON]) -> [UInt8] { objects.flatMap { $0.bytes + [0x0A] } }
            let events = try await client.events(of: node.id)
            let slow = try await client.slowOperations(of: node.id, in: client.describe())
            return [
                ("metrics.txt", try await client.metrics(of: node.id).array),
                ("events.ndjson", lines(events.map { $0.json(on: node.name) })),
                ("slow.ndjson", lines(slow.map { $0.json(on: node.name) })),
                ("history.json", try await client.report(of: node.id).history.json.bytes),
                ("log.txt", try await client.log(of: node.id).array),
            ]
        }
    }
}
