import TenonCore
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDataDirectory
@testable import TenonNode
@testable import TenonPeers

/// Old, doubled and empty folders (Rules I1, I2). The scenarios also find the planted faults.
@Suite(.needs(.optimisedEngine)) struct FolderRuleTests {
    private let cluster: SimulatedCluster

    init() throws { try self.init(seed: 8) }

    /// Starts three founders. Machine 4 is spare.
    private init(seed: UInt64) throws {
        var options = ClusterOptions(seed: seed)
        options.spareCount = 1
        cluster = SimulatedCluster(options)
        try check(cluster.form() && cluster.put("a", "old") != nil, "the cluster forms")
        cluster.run(for: .seconds(2))
    }

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    private func image(of node: Int) -> SimulatedDisk { cluster.host(node).disk.copy(seed: 1) }

    private func restore(_ image: SimulatedDisk, on node: Int) {
        cluster.crash(node)
        cluster.host(node).disk = image.copy(seed: 2)
    }

    private func part(_ one: Int, _ other: Int) {
        cluster.cut(from: one, to: other)
        cluster.cut(from: other, to: one)
    }

    /// Lets nodes 1 and 3 commit without node 2. Then stops node 3, and gives it an earlier image.
    private func rollBack() throws {
        cluster.crash(2)
        let old = image(of: 3)
        try check(cluster.put("a", "new") != nil, "two nodes commit")
        // A leader sends an entry before its own sync, so only its next frame reports that sync.
        if cluster.leader() == 3 { cluster.run(for: .milliseconds(60)) }
        restore(old, on: 3)
        cluster.run(for: .milliseconds(100))
    }

    private func checkEndsForGood(_ node: Int, saying words: String = "rolled back") throws {
        let host = cluster.host(node)
        try check(cluster.run(within: .seconds(5)) { !host.isRunning }, "the folder ends")
        try check(host.endReason?.contains(words) == true, "the end has a reason")
        cluster.cutPower(node, keeping: .nothing)
        try check(!cluster.start(node) && host.endReason?.contains(words) == true, "the end lasts")
    }

    // MARK: Old folders

    @Test func `a refused image does not vote while the refusing node pauses`() throws {
        try rollBack()
        cluster.start(3)
        try checkEndsForGood(3)
        cluster.pause(1)
        cluster.startAll()
        cluster.run(for: .seconds(5))
        cluster.resume(1)
        try check(cluster.text(of: "a") == "new", "writes stay")
    }

    @Test(arguments: UInt64(7)...14)
    func `an image ends, whichever node has led`(seed: UInt64) throws {
        let other = try FolderRuleTests(seed: seed)
        try other.rollBack()
        other.cluster.start(3)
        try other.checkEndsForGood(3)
    }

    @Test func `a refusal outlasts a restart of the refusing node`() throws {
        try rollBack()
        cluster.cutPower(1, keeping: .nothing)
        for node in [1, 3] { cluster.start(node) }
        try checkEndsForGood(3)
    }

    @Test func `an image does not outgrow its refusal by writes and restarts`() throws {
        try rollBack()
        cluster.isolate(1)
        cluster.startAll()
        for _ in 0..<30 {
            try check(cluster.put("b", "x", within: .seconds(20)) != nil, "it grows")
        }
        for node in [2, 3] { cluster.crash(node) }
        cluster.bootUnheard(3, times: 2)
        cluster.heal()
        cluster.start(3)
        cluster.run(for: .milliseconds(3))
        try check(!cluster.host(3).isRunning, "the folder ends")
    }

    @Test(arguments: [0, 2])
    func `a node that was away asks a slow node, and passes its memory on`(pause: Int) throws {
        try rollBack()
        part(1, 3)
        cluster.pause(1)
        cluster.startAll()
        cluster.run(for: .seconds(pause))
        if pause > 0 {
            try check(cluster.host(2).node?.peers.inquiries.isEmpty == false, "it waits")
        }
        cluster.resume(1)
        cluster.run(for: .milliseconds(300))
        let memory = cluster.host(2).node?.peers.registry.memory(of: NodeID(3))
        try check(memory?.boot == BootNumber(1), "the image is never accepted")
        try check(!cluster.host(3).isRunning, "the folder ends")
        try check(cluster.text(of: "a") == "new", "writes stay")
    }

    /// Node 4 has no replica of the tablet, so its refusal alone would not keep the image from
    /// forming a majority with node 2.
    @Test func `an image that hearsay has exposed forms no majority later`() throws {
        try check(cluster.join(4) == nil, "a node joins")
        cluster.run(for: .seconds(2))
        cluster.crash(4)
        try rollBack()
        part(1, 3)
        for node in [3, 4] { cluster.start(node) }
        cluster.run(for: .seconds(1))
        cluster.crash(1)
        cluster.start(2)
        try check(cluster.text(of: "a") != "old", "writes stay")
        cluster.start(1)
        #expect(cluster.text(of: "a") == "new" && !cluster.host(3).isRunning)
    }

    @Test func `a machine that resumes from a snapshot of its memory ends`() throws {
        let node = try #require(cluster.host(3).node)
        var hello = try #require(cluster.host(1).node).hello(to: node.id, stream: .consensus)
        hello.remembered[0].position = node.loop.log.promisedPosition + 1
        #expect(node.heard(hello, now: cluster.now) != nil)
        try checkEndsForGood(3)
    }

    @Test func `the newest folder serves again after an image was refused`() throws {
        let newest = cluster.host(3).disk
        try rollBack()
        cluster.startAll()
        try checkEndsForGood(3)
        // Node 2 must learn of the refusal while node 1 runs.
        cluster.run(for: .milliseconds(300))
        restore(newest, on: 3)
        cluster.crash(1)
        cluster.start(3)
        #expect(cluster.text(of: "a") == "new")
    }

    @Test func `the newest folder serves again after an image met a frozen node`() throws {
        // Node 2 runs, but misses the last boot of node 3.
        cluster.isolate(2)
        cluster.run(for: .seconds(2))
        let (old, newest) = (image(of: 3), cluster.host(3).disk)
        cluster.crash(3)
        cluster.start(3)
        cluster.run(for: .seconds(4))
        restore(old, on: 3)
        cluster.heal()
        cluster.run(for: .seconds(1))
        cluster.pause(1)
        cluster.start(3)
        cluster.run(for: .seconds(2))
        try check(cluster.host(3).isRunning, "no running node knows better")
        cluster.resume(1)
        try checkEndsForGood(3)
        restore(newest, on: 3)
        cluster.start(3)
        cluster.run(for: .seconds(2))
        try check(cluster.host(3).isRunning, "the newest folder serves")
        cluster.crash(1)
        #expect(cluster.put("a", "new") != nil)
    }

    @Test func `an operator can accept an old folder, also twice`() throws {
        try rollBack()
        let old = image(of: 3)
        for _ in 0..<2 {
            restore(old, on: 3)
            cluster.start(3)
            try checkEndsForGood(3)
            cluster.crash(1)
            #expect(
                try FolderStanding.accept(SimulatedHost.directory, fileSystem: cluster.host(3).disk)
            )
            for node in [1, 3] { cluster.start(node) }
            #expect(cluster.text(of: "a") == "new")
        }
    }

    // MARK: Healthy folders

    @Test func `images of all nodes from one moment serve`() {
        let images = (1...3).map(image)
        #expect(cluster.put("a", "new") != nil)
        for node in 1...3 { restore(images[node - 1], on: node) }
        cluster.client = cluster.makePatientClient()
        #expect(cluster.form() && cluster.text(of: "a") == "old")
        #expect((1...3).allSatisfy { cluster.host($0).isRunning })
    }

    @Test func `late hellos, many boots and a damaged history end no node`() throws {
        let late = try #require(cluster.host(1).node).hello(to: NodeID(3), stream: .consensus)
        cluster.crash(2)
        for boots in [0, BootHistory.bootsMax + 1, 1] {
            cluster.cutPower(3)
            if boots == 1 {
                cluster.host(3).disk.flipBit(0, at: 20, of: SimulatedHost.directory + "/boots")
            }
            cluster.bootUnheard(3, times: boots)
            cluster.start(3)
            let node = try #require(cluster.host(3).node)
            #expect(node.heard(late, isAnswer: true, now: cluster.now) == nil)
            #expect(cluster.put("a", "new") != nil)
        }
    }

    @Test func `a damaged seal at the end of the log ends no node`() throws {
        let position = try #require(cluster.host(3).node).loop.log.status.lastBatch
        for node in [2, 3] { cluster.crash(node) }
        let (disk, log) = (
            cluster.host(3).disk, DataDirectory.logDirectory(in: SimulatedHost.directory)
        )
        let path = log + "/" + (try #require(try disk.list(log).max()))
        let bytes = try #require(disk.contents(of: path))
        let batches = stride(from: 0, to: bytes.count, by: 4_096).filter {
            bytes[$0...].starts(with: "TENONBAT".utf8)
        }
        disk.flipBit(0, at: try #require(batches.last) + 20, of: path)
        cluster.start(3)
        #expect(cluster.host(3).node?.peers.standing.history.current.position == position - 1)
        #expect(cluster.put("a", "new") != nil)
    }

    @Test func `the memories of a copied cluster end no node`() throws {
        let node = try #require(cluster.host(1).node)
        var hello = try #require(cluster.host(2).node).hello(to: node.id, stream: .consensus)
        hello.identity.boot = hello.identity.boot.next
        hello.remembered = [BootPoint(boot: BootNumber(2), nonce: 1, position: 1)]
        cluster.crash(2)
        cluster.run(for: .seconds(1))
        for _ in 0..<2 { #expect(node.heard(hello, now: cluster.now)?.contains("memory") == true) }
        #expect(cluster.put("a", "new") != nil)
    }

    // MARK: Doubled folders

    enum Original: CaseIterable { case running, paused, starting }

    /// Node 1 reaches the folder of node 3 only on machine 3, and node 2 only on machine 4.
    @Test(arguments: Original.allCases)
    func `only one process of a doubled folder is heard`(original: Original) throws {
        // After a write, nodes save their peers' positions. Such a write would expose the copy.
        cluster.run(for: .seconds(3))
        if original == .paused { cluster.pause(3) }
        if original == .starting { cluster.crash(3) }
        cluster.run(for: .seconds(3))
        cluster.double(3, on: 4, for: 2)
        cluster.startAll()
        for _ in 0..<2 {
            let areBothHeard = cluster.run(within: .seconds(2)) { hears(1, 3) && hears(2, 4) }
            try check(!areBothHeard, "a folder votes once")
            cluster.resume(3)
        }
        try check(cluster.put("a", "new") != nil, "the cluster serves")
        cluster.run(for: .seconds(3))
        let running = [3, 4].filter { cluster.host($0).isRunning }
        try check(original == .running ? running == [3] : running.count == 1, "one process ends")
    }

    private func hears(_ node: Int, _ machine: Int) -> Bool {
        guard let node = cluster.host(node).node, let peer = cluster.host(machine).node else {
            return false
        }
        return node.isSpeaker(peer.identity.nonce, of: peer.id)
            && !node.peers.inquiries.isOpen(about: peer.id)
            && !node.peers.inquiries.isDoubted(peer.id)
    }

    /// Node 1 restarts, and has not met the paused original when node 2 asks about the copy.
    @Test func `a restarted node asks about a process that it remembers`() throws {
        cluster.pause(3)
        cluster.crash(1)
        cluster.run(for: .seconds(3))
        cluster.double(3, on: 4, for: 2)
        cluster.startAll()
        try check(cluster.run(within: .seconds(10)) { hears(2, 4) }, "the copy is accepted")
        cluster.resume(3)
        let areBothHeard = cluster.run(within: .seconds(5)) { hears(1, 3) && hears(2, 4) }
        try check(!areBothHeard, "a folder votes once")
        try check(cluster.put("a", "new") != nil, "the cluster serves")
    }

    @Test func `a copy does not displace a process that answers`() throws {
        let (node, original) = try (#require(cluster.host(1).node), #require(cluster.host(3).node))
        var copy = original.hello(to: node.id, stream: .consensus)
        copy.identity.boot = copy.identity.boot.next
        copy.identity.nonce += 1
        #expect(node.heard(copy, now: cluster.now)?.contains("still answers") == true)
        #expect(node.isSpeaker(original.identity.nonce, of: original.id))
    }

    /// Node 2 has missed a write, and reaches only the older copy on machine 4.
    @Test func `hearsay ends an older copy, and not its paused original`() throws {
        cluster.crash(2)
        let old = image(of: 3)
        try check(cluster.put("a", "new") != nil, "two nodes commit")
        cluster.run(for: .milliseconds(60))
        cluster.pause(3)
        cluster.run(for: .seconds(1))
        cluster.double(3, on: 4, for: 2)
        cluster.host(4).disk = old
        cluster.startAll()
        try checkEndsForGood(4)
        cluster.resume(3)
        cluster.run(for: .seconds(2))
        cluster.crash(2)
        #expect(cluster.put("a", "newer", if: .value("new")) != nil)
    }

    // MARK: Empty folders

    private func wipeFounders(waiting wait: TimeSpan?) {
        for node in 1...3 {
            restore(SimulatedDisk(seed: 1), on: node)
            cluster.host(node).adjust = { $0.foundingWait = wait }
        }
        cluster.run(for: .seconds(3))
        cluster.startAll()
    }

    @Test func `empty founders form no cluster beside a member that has joined`() throws {
        try check(cluster.join(4) == nil, "a node joins")
        cluster.run(for: .seconds(2))
        wipeFounders(waiting: .seconds(3))
        for node in 1...3 { try checkEndsForGood(node, saying: "wiped") }
    }

    @Test func `empty founders without other members form a cluster after their wait`() {
        wipeFounders(waiting: .seconds(3))
        #expect(!cluster.awaitLeaders(within: .seconds(3)))
        #expect(cluster.awaitLeaders())
    }

    @Test func `a node that must not found starts only with its folder`() {
        let own = image(of: 1)
        wipeFounders(waiting: nil)
        #expect(cluster.host(1).endReason?.contains("--founding-wait is never") == true)
        restore(own, on: 1)
        #expect(cluster.start(1))
    }

    #if PLANTED_FAULTS
        private static func find(
            _ fault: PlantedFault, breaking promise: String = "the folder ends",
            by run: (FolderRuleTests) throws -> Void
        ) {
            BrokenPromise.find(fault, breaking: promise) { try run(FolderRuleTests()) }
        }

        private static func findAll() {
            find(.outdatedFolderRuns) {
                try $0.`a refused image does not vote while the refusing node pauses`()
            }
            find(.refusalNotSaved) { try $0.`a refusal outlasts a restart of the refusing node`() }
            find(.bootsForgotten) {
                try $0.`an image does not outgrow its refusal by writes and restarts`()
            }
            find(.newLifeUnasked, breaking: "the image is never accepted") {
                try $0.`a node that was away asks a slow node, and passes its memory on`(pause: 0)
            }
            find(.objectionConcealed, breaking: "writes stay") {
                try $0.`an image that hearsay has exposed forms no majority later`()
            }
            find(.frozenNodeUnawaited, breaking: "the newest folder serves") {
                try $0.`the newest folder serves again after an image met a frozen node`()
            }
            // A running original writes, which exposes the copy in any case.
            for original in [Original.paused, .starting] {
                find(.rivalConcealed, breaking: "a folder votes once") {
                    try $0.`only one process of a doubled folder is heard`(original: original)
                }
            }
            find(.knownBootUnasked, breaking: "a folder votes once") {
                try $0.`a restarted node asks about a process that it remembers`()
            }
            BrokenPromise.find(.answerOutlivesInquiry, breaking: "the inquiry waits") {
                try PeerInquiriesTests()
                    .`an answer to an earlier inquiry about a process does not end a later one`()
            }
            find(.joinedMemberIgnored) {
                try $0.`empty founders form no cluster beside a member that has joined`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                FolderRuleTests.findAll()
            }
            let errors = String(
                decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self)
            #expect(errors == "")
        }
    #endif
}
