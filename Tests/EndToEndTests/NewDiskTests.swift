import Foundation
import TenonTestTraits
import Testing

@Suite("A new disk", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct NewDiskTests {
    @Test("It joins with the old command and new certificates, and the old disk ends its node")
    func oldCommand() async throws {
        try await TestCluster.with { cluster in
            try await cluster.succeed("put", "alice", "100")
            try await cluster.cluster("kill", "n3")
            #expect(try await cluster.failure("node", "invite", "n3").contains("--replace"))
            let (files, certificates) = (FileManager.default, cluster.folder + "/certs/n3")
            try files.moveItem(atPath: certificates, toPath: certificates + ".old")
            try #require(
                try await cluster.comesToShow(
                    "joins", "node", "invite", "n3", "--replace", "--out", certificates))
            let new = try cluster.serve("n3", data: cluster.folder + "/new-disk")
            defer { new.kill() }
            let isReplaced = try await Eventually.holds {
                let list = try await cluster.tenon("node", "list").output
                return list.contains(" 4  n3") && !list.contains("leaving")
            }
            try #require(isReplaced)
            try await cluster.cluster("kill", "n1")
            #expect(try await cluster.succeed("get", "alice").contains("100"))

            new.kill()
            _ = await new.finish()
            try files.removeItem(atPath: certificates)
            try files.moveItem(atPath: certificates + ".old", toPath: certificates)
            let old = try cluster.serve("n3", data: cluster.data(of: "n3"))
            defer { old.kill() }
            #expect(await old.comesToSay("was removed from the cluster"))
        }
    }
}
