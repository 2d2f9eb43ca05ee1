import ArgumentParser
import TenonCore
import TenonOperations
import Testing

@testable import tenon

struct RemedyCommandTests {
    @Test(
        arguments: [
            .replace(node: "n1"), .lift(keyspace: "k"), .recover(lost: ["n1", "n2"]),
            .abandon(TabletID(4)), .resumeRestore, .endRestore(keyspace: "k"),
            .raiseQuota(keyspace: "k"), .acceptClock,
        ] as [Remedy])
    func `the program accepts each command that the status advises`(remedy: Remedy) throws {
        let arguments = try #require(remedy.command).map { $0 == "SIZE" ? "1GiB" : $0 }
        _ = try Tenon.parseAsRoot(arguments)
    }
}
