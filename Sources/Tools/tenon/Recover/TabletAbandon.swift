import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

extension TabletCommand {
    /// `tenon tablet abandon`: makes the keys of a lost tablet usable again.
    struct Abandon: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "abandon",
            abstract: "Replace a tablet of which `tenon recover` has found no copy.",
            discussion: """
                The keys get an empty tablet. If the recovery has continued the tablet below from a \
                copy before their split, the keys get their values in that copy instead. A lost \
                audit log begins again. Abandon neighbours in the order of their keys.

                An open transaction with this tablet commits if a surviving tablet has its commit. \
                Otherwise it aborts, even if its client was told of a commit. Its writes in this \
                tablet are lost in both cases, which you have accepted with `tenon recover \
                --accept-torn`. So check the rules that span tablets.
                """,
            example: "tenon tablet abandon 7 --yes")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var wait: WaitOptions
        @Flag(help: "Confirm that the data of the tablet is given up.") var yes = false
        @OptionGroup var change: ChangeOptions
        @Argument(help: "The number of the tablet.") var tablet: UInt64

        func validate() throws {
            try require(
                yes || change.dryRun, "This gives up tablet \(tablet). Add --yes to confirm.")
        }

        func run() async throws {
            let id = TabletID(tablet)
            try await connection.withClient { client in
                let before = try await client.describeAtLeader()
                guard let old = before.tablets.first(where: { $0.id == id })
                else { throw InputError("there is no tablet \(id): see `tenon tablet list`") }
                let version = try await change.commit(
                    .abandonTablet(id), client, to: "give up the data of tablet \(id)")
                let replaced = try await wait.wait(
                    "tablet \(id) is not replaced", client, after: version
                ) { directory in
                    let isReplaced = directory.tablets.contains {
                        $0.id != id && $0.keyspace == old.keyspace && $0.keys.contains(old.lower)
                    }
                    return isReplaced ? nil : "its keys have no other tablet yet"
                }
                try change.conclude(
                    "tablet \(id) is replaced", isComplete: replaced != nil,
                    adding: ["abandoned": tablet])
            }
        }
    }
}
