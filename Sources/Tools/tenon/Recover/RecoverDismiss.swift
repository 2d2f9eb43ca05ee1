import ArgumentParser
import TenonCore
import TenonDataDirectory
import TenonLocalCluster
import TenonNode
import TenonServer
import TenonTerminal

/// `tenon recover dismiss`: lets a node start again after the node has met a copy of its cluster in
/// a higher epoch (Rule C10), or although its folder is outdated (Rule I2).
struct RecoverDismiss: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dismiss",
        abstract: "Let a node start again that has met a higher epoch, or whose data is old.",
        discussion: """
            A node stops for good when it meets a member of its cluster in a higher epoch, because a
            recovery may have gone on without it. Dismiss this only if no recovery took place in
            this cluster. For example, somebody recovered a copy of the data directories in a lab
            that reached this network. Disconnect the copy first, or the node stops again.

            If a recovery did take place, this command makes two clusters that both accept writes.

            A node also stops for good if its data directory was rolled back or cloned. Replace it,
            or run `tenon recover` on the other nodes. Accept an old directory only if no other node
            has its data, and stop all nodes first. The directory has forgotten votes and writes,
            also parts of transactions.

            EXAMPLES
              tenon recover dismiss --data /var/lib/tenon --confirm 'no recovery took place'
              tenon recover dismiss --data /var/lib/tenon \\
                --confirm '\(FolderStanding.statement)'

            The exit code is 1 if there is nothing to dismiss, and 2 if the command changed nothing.
            """)

    @Option(help: "The data directory of the stopped node.")
    var data: String

    @OptionGroup var master: MasterKeyOption

    @Option(help: "Your statement: 'no recovery took place' or '\(FolderStanding.statement)'.")
    var confirm: String

    private static let statement = "no recovery took place"

    func run() async throws {
        do {
            if confirm == FolderStanding.statement { return try acceptOldFolder() }
            try dismissFence()
        } catch let error as FolderError {
            throw Exit.notApplied.reporting("\(error)")
        }
    }

    private func acceptOldFolder() throws {
        let folder = LocalFile.absolute(data)
        let isAccepted = try FolderStanding.accept(
            folder, fileSystem: PosixFileSystem(), masterKey: master.provider())
        guard isAccepted else {
            throw Exit.negative.reporting("\(folder): the folder belongs to no cluster")
        }
        print(
            "\(Console.field(folder)): the folder is accepted; start the nodes, and run `tenon verify`"
        )
    }

    private func dismissFence() throws {
        guard confirm == RecoverDismiss.statement else {
            throw Exit.notApplied.reporting(
                "nothing was changed: confirm with --confirm '\(RecoverDismiss.statement)', or for "
                    + "an old data directory with --confirm '\(FolderStanding.statement)'")
        }
        let folder = LocalFile.absolute(data)
        let epoch = try DataDirectory.dismissFence(
            in: folder, fileSystem: PosixFileSystem(), masterKey: master.provider())
        guard let epoch else {
            throw Exit.negative.reporting("\(folder): the node has met no higher epoch")
        }
        print("\(Console.field(folder)): epoch \(epoch) is dismissed; start the node")
    }
}
