import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

extension TabletCommand {
    struct Merge: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "merge",
            abstract: "Merge a small tablet into the tablet before it.",
            discussion: """
                Name the tablet by its number, or by its keyspace and its first key. The tablet \
                may have up to 64 MiB. Its values, history and TTLs are copied while it \
                serves, and its requests wait only for the last step.

                Tablets from splits by size or by load merge by themselves. Use this command for \
                all other borders. It prints the tablet that has the keys now.

                EXAMPLES
                  tenon tablet merge accounts --at m
                  tenon tablet merge 3 --json
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var form: ByteForm
        @OptionGroup var wait: WaitOptions
        @Option(help: ArgumentHelp("With a keyspace: the border to remove.", valueName: "key"))
        var at: String?
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The number of a tablet, or the name of a keyspace.")
        var tablet: String

        func validate() throws {
            try require(
                at != nil || UInt64(tablet) != nil,
                "Give the number of a tablet, or a keyspace with --at.")
        }

        func run() async throws {
            let border = try at.map { try form.key($0, "--at") }
            try await connection.withClient { client in
                let source = try self.source(at: border, in: try await client.describeAtLeader())
                let id = source.id
                let version = try await change.commit(
                    .mergeTablet(id), client, to: "merge tablet \(id) into the tablet before it")
                let merged = try await wait.wait(
                    "tablet \(id) is not merged", client, after: version
                ) { directory in
                    guard directory.tablets.contains(where: { $0.id == id }) else { return nil }
                    return try await Merge.repeatOrder(for: id, client)
                }
                guard !wait.noWait || change.output.isJSON else { return }
                let directory = if let merged { merged } else { try await client.describe() }
                let holder = directory.tablet(of: source.keyspace, holding: source.lower)
                let rows = holder.map { [TabletRow($0, in: directory)] } ?? []
                try change.output.show(rows)
            }
        }

        /// Begins a cancelled merge again, or throws its lasting obstacle. Returns the progress.
        private static func repeatOrder(for id: TabletID, _ client: TenonClient) async throws
            -> String
        {
            do throws(TenonError) {
                try await client.direct(.mergeTablet(id))
                return "waiting until tablet \(id) is copied"
            } catch {
                guard error.kind == .unavailable else { throw error }
                return error.message
            }
        }

        private func source(at border: Bytes?, in directory: Directory) throws(TenonError)
            -> TabletDescriptor
        {
            let keyspace = directory.keyspace(named: tablet)?.id
            let found = directory.tablets.first {
                border == nil
                    ? $0.id.rawValue == UInt64(tablet)
                    : $0.keyspace == keyspace && $0.lower == border
            }
            if let found { return found }
            let problem =
                border == nil
                ? "there is no tablet \(tablet)"
                : keyspace == nil
                    ? "keyspace \(tablet) does not exist"
                    : "no tablet of \(tablet) begins at this key"
            throw TenonError(.invalid, .notApplied, "\(problem): see `tenon tablet list`")
        }
    }
}
