import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

extension TabletCommand {
    struct Split: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "split",
            abstract: "Split a tablet at a key.",
            discussion: """
                Name the tablet by its number, or by its keyspace: then the tablet that contains \
                the key is split. The split copies no data, and both tablets keep serving. The \
                command prints both tablets when the new tablet has a leader.

                EXAMPLES
                  tenon tablet split accounts --at m
                  tenon tablet split 2 --at m --json
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var form: ByteForm
        @OptionGroup var wait: WaitOptions
        @Option(help: ArgumentHelp("The first key of the new tablet.", valueName: "key"))
        var at: String
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The number of a tablet, or the name of a keyspace.")
        var tablet: String

        func run() async throws {
            let key = try form.key(at, "--at")
            try await connection.withClient { client in
                let (id, before) = try await order(at: key, client)
                let split = try await wait.wait(
                    "tablet \(id) is not split", client, after: before.version
                ) { directory in
                    guard let newTablet = Split.newTablet(at: key, of: id, in: directory, before)
                    else {
                        return "waiting until tablet \(id) is split"
                    }
                    return newTablet.leader == NodeID(0)
                        ? "waiting for a leader of tablet \(newTablet.id)" : nil
                }
                guard !wait.noWait || change.output.isJSON else { return }
                let directory = if let split { split } else { try await client.describe() }
                try show(directory, id, key, before)
            }
        }

        /// Orders the split. Returns the tablet, and the directory by which it was chosen.
        private func order(at key: Bytes, _ client: TenonClient) async throws
            -> (TabletID, Directory)
        {
            var before = try await client.describeAtLeader()
            while true {
                let id = try self.id(of: key, in: before)
                try await change.stopIfDry(
                    .splitTablet(id, at: key), client, before: "split tablet \(id)")
                do throws(TenonError) {
                    try await client.direct(.splitTablet(id, at: key))
                    return (id, before)
                } catch {
                    guard error.kind == .invalid else { throw error }
                    let directory = try await client.describeAtLeader()
                    // If the answer to an order is lost, the client repeats the order. The
                    // directory refuses the repetition if the tablet is already split.
                    if error.outcome == .unknown,
                        Split.newTablet(at: key, of: id, in: directory, before) != nil
                    {
                        return (id, before)
                    }
                    // The order may have waited for a merge or a split that has moved the key.
                    guard directory.version > before.version,
                        try self.id(of: key, in: directory) != id
                    else { throw error }
                    before = directory
                }
            }
        }

        /// Returns the tablet that the argument names. For a keyspace, this is the tablet that
        /// contains `key`. A number means a tablet, unless a keyspace has this name.
        private func id(of key: Bytes, in directory: Directory) throws(TenonError) -> TabletID {
            if let number = UInt64(tablet), directory.keyspace(named: tablet) == nil {
                return TabletID(number)
            }
            let keyspace = try directory.requireKeyspace(named: tablet)
            guard let found = directory.tablet(of: keyspace.id, holding: key) else {
                throw TenonError(
                    .unavailable, .notApplied,
                    "keyspace \(tablet) has no tablet for the key yet: try again")
            }
            return found.id
        }

        /// Returns the new tablet, which begins at `key`; nil if the split is not complete.
        ///
        /// - Parameters:
        ///   - id: the tablet to split.
        ///   - before: the directory from before the split, which names the keyspace of `id`.
        private static func newTablet(
            at key: Bytes, of id: TabletID, in directory: Directory, _ before: Directory
        ) -> TabletDescriptor? {
            // If a former leader has answered, `before` can lack a tablet that is new itself.
            let known = [before.tablets, directory.tablets].joined()
            guard let own = known.first(where: { $0.id == id }) else { return nil }
            return directory.tablets.first { $0.keyspace == own.keyspace && $0.lower == key }
        }

        private func show(
            _ directory: Directory, _ id: TabletID, _ key: Bytes, _ before: Directory
        ) throws {
            let newTablet = Split.newTablet(at: key, of: id, in: directory, before)
            let rows = directory.tablets.filter { $0.id == id || $0.id == newTablet?.id }
                .map { TabletRow($0, in: directory) }
            try change.output.show(rows)
        }
    }
}
