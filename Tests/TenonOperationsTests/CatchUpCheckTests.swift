import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

/// `tenon node wait` waits for every assigned replica (Rule C12).
struct CatchUpCheckTests {
    @Test func `a node needs the writes from before the check, and no later ones`() {
        let directory = Sample.directory()
        var leader = Sample.status(of: directory.nodes[0], in: directory)
        var node = Sample.status(of: directory.nodes[1], in: directory)
        var check = CatchUpCheck()
        check.noteGoals(from: [node])
        #expect(check.obstacle(of: node, in: directory) == "no leader of tablet 2 answers")
        for commit: UInt64 in [7, 9] {
            leader.tablets[0].commit = commit
            check.noteGoals(from: [node, leader])
            #expect(check.obstacle(of: node, in: directory)?.hasSuffix("lacks 7 entries") == true)
        }
        node.tablets[0].applied = 7
        #expect(check.obstacle(of: node, in: directory) == nil)
    }

    @Test func `a planned learner counts, unless its keyspace is dropped`() {
        var directory = Sample.directory()
        var node = Sample.status(of: directory.nodes[4], in: directory)
        node.tablets = []
        let member = directory.tablets[0].voters.removeLast()
        directory.tablets[0].targetLearners = [member]
        #expect(CatchUpCheck().obstacle(of: node, in: directory)?.hasSuffix("is missing") == true)
        directory.keyspaces[0].isDropped = true
        #expect(CatchUpCheck().obstacle(of: node, in: directory) == nil)
    }
}
