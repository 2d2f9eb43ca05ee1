import ArgumentParser
import TenonCore
import TenonLocalCluster
import TenonNode
import TenonServer

/// `tenon recover dismiss`: lets a node start again after the node has met a copy of its cluster in
/// a higher epoch (Rule C10).
struct RecoverDismiss: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dismiss",
        abstract: "Let a node start again after it met a copy of its cluster in a higher epoch.",
        discussion: """
            A node stops for good when it meets a member of its cluster in a higher epoch, because a
            recovery may have gone on without it. Dismiss this only if no recovery took place in
            this cluster. For example, somebody recovered a copy of the data folders in a laboratory
            that reached this network. Disconnect the copy first, or the node stops again.

            If a recovery did take place, this command makes two clusters that both accept writes.

            EXAMPLE
              tenon recover dismiss --data /var/lib/tenon --confirm 'no recovery took place'

            The exit code is 1 if there is nothing to dismiss, and 2 if the command changed nothing.
            """)

    @Option(help: "The data folder of the stopped node.")
    var data: String

    @OptionGroup var master: MasterKeyOption

    @Option(help: "The text 'no recovery took place', as your statement.")
    var confirm: String

    private static let statement = "no recovery took place"

    func run() async throws {
        guard confirm == RecoverDismiss.statement else {
            Console.error(
                "nothing was changed: confirm with --confirm '\(RecoverDismiss.statement)'")
            throw Exit.notApplied
        }
        let folder = LocalFile.absolute(data)
        guard let epoch = try dismissFence(in: folder) else {
            Console.error("\(folder): the node has met no higher epoch")
            throw Exit.negative
        }
        print("\(folder): epoch \(epoch) is dismissed; start the node")
    }

    private func dismissFence(in folder: String) throws -> Epoch? {
        let masterKey = try master.provider()
        do throws(FolderError) {
            return try NodeFolder.dismissFence(
                in: folder, fileSystem: PosixFileSystem(), masterKey: masterKey)
        } catch {
            Console.error("\(error)")
            throw Exit.notApplied
        }
    }
}
