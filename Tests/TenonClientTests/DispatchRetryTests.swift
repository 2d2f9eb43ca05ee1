import TenonCore
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

@Suite struct DispatchRetryTests {
    @Test func `At the deadline what a node answered is told beside the last failure`() {
        var random = SeededGenerator(seed: 1)
        let policy = PausePolicy(shortest: .milliseconds(1), longest: .milliseconds(10))
        var attempts = Attempts(isWrite: false)
        _ = attempts.refused(
            Refusal(.unavailable, "ask for any age"), isLeaderKnown: false, pausing: policy,
            &random)
        #expect(attempts.expired(isUnderWay: false).message.hasSuffix("attempt: ask for any age"))
        _ = attempts.unsent("connection refused", pausing: policy, &random)
        let message = attempts.expired(isUnderWay: false).message
        #expect(message.contains("the last attempt: connection refused"))
        #expect(message.hasSuffix("the last answer of a node: ask for any age"))
    }

    @Test func `A write whose connection is lost is sent again in the same words`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a")
        try stage.openAll()
        let first = try #require(stage.sent.first)
        guard case .write(let command) = first.request.body else {
            Issue.record("no write")
            return
        }
        stage.lose(first.link)
        stage.pass(.milliseconds(20))
        try stage.openAll()
        let second = try #require(stage.sent.first)
        #expect(second.request.body == .write(command: command))
        #expect(second.link != first.link)
        try stage.answer(second, Stage.written(77))
        guard case .success(.outcome(.written(let version), _))? = stage.ended[id] else {
            Issue.record("not written: \(String(describing: stage.ended[id]))")
            return
        }
        #expect(version == Timestamp(77))
    }

    @Test func `a write that was refused for its time runs as a new write`() throws {
        // The cluster's time stands still, or the client's host was suspended.
        let refusals: [(outcome: Outcome, milliseconds: UInt64)] = [
            (.notRun(.firstIssuedAhead), 900_000), (.sessionExpired, 2_000_000),
        ]
        for (outcome, milliseconds) in refusals {
            var stage = try Stage()
            try stage.settle()
            let id = stage.put("a")
            try stage.openAll()
            let first = try #require(stage.sent.first)
            let version = Timestamp(WallTime(milliseconds: milliseconds))
            let point = ReadPoint(tablet: TabletID(2), version: version)
            try stage.answer(first, .outcome(outcome, at: point))
            stage.pass(.milliseconds(20))
            let second = try #require(stage.sent.first)
            let (old, new) = (try session(of: first.request), try session(of: second.request))
            #expect(new.sequence > old.sequence)
            let latest = Timestamp(WallTime(milliseconds: milliseconds + 20))
            #expect((version...latest).contains(new.firstIssue))
            #expect(stage.dispatch.sessions.windowCount == 1)
            try stage.answer(second, Stage.written())
            #expect(stage.ended[id] != nil && stage.error(of: id) == nil)
        }
    }

    @Test func `a write that may have run is not repeated as a new write`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a")
        try stage.openAll()
        stage.lose(try #require(stage.sent.first).link)
        stage.pass(.milliseconds(20))
        try stage.openAll()
        let point = ReadPoint(tablet: TabletID(2), version: Timestamp(5))
        try stage.answer(try #require(stage.sent.first), .outcome(.sessionExpired, at: point))
        guard case .success(.outcome(.sessionExpired, _))? = stage.ended[id] else {
            Issue.record("the caller does not learn it: \(String(describing: stage.ended[id]))")
            return
        }
    }

    private func session(of request: Request) throws -> Session {
        var command: Bytes?
        if case .write(let bytes) = request.body { command = bytes }
        var reader = ByteReader(try #require(command))
        return try #require(try Command(from: &reader).session)
    }

    @Test func `a first write waits until a node tells the cluster's time`() throws {
        var stage = try Stage()
        stage.dispatch.fetchDirectory(at: stage.now)
        stage.act()
        // The nodes have just restarted: they do not know the time yet.
        try stage.openAll(milliseconds: 0)
        try stage.answer(try #require(stage.sent.first), .directory(Stage.directory()))
        let id = stage.put("a")
        try stage.openAll(milliseconds: 0)
        stage.pass(.milliseconds(500))
        #expect(stage.sent.isEmpty)
        #expect(stage.ended[id] == nil)

        stage.welcome(0, milliseconds: 5_000_000)
        stage.pass(.milliseconds(100))
        let write = try #require(stage.sent.first)
        guard case .write(let command) = write.request.body else { return }
        var reader = ByteReader(command)
        let session = try #require(try Command(from: &reader).session)
        #expect(session.firstIssue >= Timestamp(WallTime(milliseconds: 5_000_000)))
    }

    @Test func `a write without a known time says so at its deadline`() throws {
        var stage = try Stage()
        stage.dispatch.fetchDirectory(at: stage.now)
        stage.act()
        try stage.openAll(milliseconds: 0)
        try stage.answer(try #require(stage.sent.first), .directory(Stage.directory()))
        let id = stage.put("a", seconds: 1)
        try stage.openAll(milliseconds: 0)
        stage.pass(.milliseconds(1_100))
        let error = try #require(stage.error(of: id))
        #expect(error.outcome == .notApplied)
        #expect(error.message.contains("a majority of nodes must be up"))
    }

    @Test func `A deadline after sending is unavailable with an unknown outcome`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a", seconds: 1)
        try stage.openAll()
        stage.pass(.milliseconds(1_100))
        #expect(stage.error(of: id)?.kind == .unavailable)
        #expect(stage.error(of: id)?.outcome == .unknown)
    }

    @Test func `A deadline of a write that was never sent says that nothing happened`() throws {
        var stage = try Stage()
        let id = stage.put("a", seconds: 1)
        for link in 0..<3 { stage.lose(link, "connection refused") }
        stage.pass(.milliseconds(1_100))
        #expect(stage.error(of: id)?.kind == .unavailable)
        #expect(stage.error(of: id)?.outcome == .notApplied)
    }

    @Test func `A definite refusal leaves no doubt, a lost attempt before it does`() throws {
        for isLost in [false, true] {
            var stage = try Stage()
            try stage.settle()
            let id = stage.put("a")
            try stage.openAll()
            if isLost {
                stage.lose(try #require(stage.sent.first).link)
                stage.pass(.milliseconds(20))
                try stage.openAll()
            }
            try stage.answer(
                try #require(stage.sent.first), .refusal(Refusal(.diskFull, "no space")))
            #expect(stage.error(of: id)?.kind == .diskFull)
            #expect(stage.error(of: id)?.outcome == (isLost ? .unknown : .notApplied))
        }
    }

    @Test func `An order to one node that breaks off may have been carried out`() throws {
        var stage = try Stage()
        try stage.settle()
        let order = stage.submit(.ask(.acceptClock), .node(NodeID(1)))
        let question = stage.submit(.ask(.status), .node(NodeID(1)))
        try stage.openAll()
        stage.lose(try #require(stage.sent.first).link)
        #expect(stage.error(of: order)?.outcome == .unknown)
        #expect(stage.error(of: question)?.outcome == .notApplied)
    }

    @Test func `A call to a node that stays overloaded says so at its deadline`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a", seconds: 1)
        try stage.openAll()
        try stage.answer(
            try #require(stage.sent.first),
            .refusal(Refusal(.overloaded, "the queue is full", retryAfterMilliseconds: 3_000)))
        stage.pass(.milliseconds(1_100))
        let error = try #require(stage.error(of: id))
        #expect(error.kind == .overloaded && error.outcome == .notApplied)
        #expect(error.retryAfter == .seconds(3))
    }

    @Test func `A read never has an unknown outcome`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.get("a", seconds: 1)
        try stage.openAll()
        stage.pass(.milliseconds(1_100))
        #expect(stage.error(of: id)?.outcome == .notApplied)
    }

    @Test func `An overloaded node is left alone as long as it asked`() throws {
        var stage = try Stage()
        try stage.settle()
        stage.put("a")
        try stage.openAll()
        try stage.answer(
            try #require(stage.sent.first),
            .refusal(Refusal(.overloaded, "", retryAfterMilliseconds: 300)))
        stage.pass(.milliseconds(299))
        #expect(stage.sent.isEmpty)
        stage.pass(.milliseconds(310))
        #expect(!stage.sent.isEmpty)
    }

    @Test func `A cancelled call ends at once and its sequence is closed`() throws {
        var stage = try Stage()
        try stage.settle()
        let id = stage.put("a")
        try stage.openAll()
        stage.dispatch.cancel([1])
        stage.act()
        #expect(stage.error(of: id)?.kind == .cancelled)
        #expect(stage.error(of: id)?.outcome == .unknown)
        #expect(stage.dispatch.sessions.windowCount == 0)
        // The late answer finds nothing.
        try stage.answer(try #require(stage.sent.first), Stage.written())
        #expect(stage.dispatch.pending.count == 0)
    }

    @Test func `A write gets its first-issue time from the cluster, once`() throws {
        var stage = try Stage()
        try stage.settle()
        stage.pass(.milliseconds(250))
        stage.put("a")
        try stage.openAll()
        let first = try #require(stage.sent.first)
        stage.lose(first.link)
        stage.pass(.milliseconds(500))
        try stage.openAll()
        for request in [first, try #require(stage.sent.first)] {
            guard case .write(let bytes) = request.request.body else { continue }
            var reader = ByteReader(bytes)
            let session = try #require(try Command(from: &reader).session)
            let least = Timestamp(WallTime(milliseconds: 1_000_000))
            let most = Timestamp(WallTime(milliseconds: 1_000_251))
            #expect((least...most).contains(session.firstIssue))
        }
    }
}
