import NIOCore
import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient

extension TenonClient.Configuration {
    /// Settings with which a slow machine causes neither a timeout nor a repeated request.
    static var patient: Self {
        var patient = Self()
        patient.timeout = .seconds(600)
        patient.connectTimeout = patient.timeout
        patient.silenceBound = patient.timeout
        return patient
    }
}

/// The whole client against real sockets.
@Suite(.waits) struct ClientTests {
    /// Lets `call` time out, and returns its error. Doubles the timeout until `hasGotFar` says
    /// that the call had the time to reach the state under test.
    private func timeOut(
        _ call: (Duration) async throws -> Void, until hasGotFar: (TenonError) -> Bool
    ) async throws -> TenonError {
        var timeout = Duration.milliseconds(100)
        while true {
            let error = try await #require(throws: TenonError.self) { try await call(timeout) }
            if hasGotFar(error) { return error }
            timeout *= 2
            try #require(timeout < TenonClient.Configuration.patient.timeout / 2, "\(error)")
        }
    }

    private func withCluster(
        nodes: Int = 3, border: Bytes? = nil, host: String = "127.0.0.1",
        _ body: (FakeCluster, TenonClient) async throws -> Void
    ) async throws {
        let cluster = try await FakeCluster(nodes: nodes, border: border, host: host)
        do {
            try await withTenonClient(endpoints: cluster.endpoints, configuration: .patient) {
                try await body(cluster, $0)
            }
        } catch {
            try await cluster.stop()
            throw error
        }
        try await cluster.stop()
    }

    @Test func `A value that was put is got, with its version and its point`() async throws {
        try await withCluster { _, tenon in
            let keys = tenon.keyspace("default")
            let version = try await keys.put("alice", "100")
            let read = try await keys.read("alice")
            #expect(read.value == StoredValue(bytes: "100", version: version))
            #expect(read.at == Point(tablet: TabletID(2), version: version))
            #expect(try await keys.get("bob") == nil)
            #expect(try await keys.delete("alice").found)
            #expect(try await !keys.delete("alice").found)
        }
    }

    @Test func `A task on the client's executor stays on its thread, also after the shutdown`()
        async throws
    {
        try await withCluster { _, tenon in
            try await Task(executorPreference: tenon.taskExecutor) {
                let keys = tenon.keyspace("default")
                try await keys.put("alice", "100")
                #expect(try await keys.get("alice")?.text == "100")
                #expect(tenon.loop.eventLoop.inEventLoop)
                await tenon.shutdown()
                await #expect(throws: TenonError.self) { try await keys.get("alice") }
                #expect(tenon.loop.eventLoop.inEventLoop)
            }.value
        }
    }

    @Test(arguments: [1, 200])
    func `Tasks get their own answers, and only tasks of the executor run on the client's thread`(
        tasks: Int
    )
        async throws
    {
        try await withCluster { _, tenon in
            try await withThrowingDiscardingTaskGroup { group in
                for task in 1...tasks {
                    let isOnLoop = task.isMultiple(of: 5)
                    group.addTask(executorPreference: isOnLoop ? tenon.taskExecutor : nil) {
                        let keys = tenon.keyspace("default")
                        let version = try await keys.put("\(task)", "1")
                        #expect(try await keys.get("\(task)")?.version == version)
                        #expect(tenon.loop.eventLoop.inEventLoop == isOnLoop)
                    }
                }
            }
        }
    }

    @Test func `A condition that does not hold is a definite no with what the key has`()
        async throws
    {
        try await withCluster { _, tenon in
            let keys = tenon.keyspace("default")
            let version = try await keys.put("a", "1", if: .absent)
            do {
                try await keys.put("a", "2", if: .absent)
                Issue.record("put although the key is there")
            } catch let error as TenonError {
                #expect(error.kind == .conditionFailed)
                #expect(error.outcome == .notApplied)
                #expect(error.current == StoredValue(bytes: "1", version: version))
            }
            try await keys.put("a", "2", if: .version(version))
        }
    }

    @Test func `A condition that fails without space for the value is checked again`()
        async throws
    {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            try await keys.put("a", "1")
            cluster.set { $0.putsToRefuse = 2 }
            await #expect {
                try await keys.put("a", "2", if: .absent)
            } throws: {
                ($0 as? TenonError)?.kind == .conditionFailed
                    && ($0 as? TenonError)?.current?.bytes == "1"
            }
        }
    }

    @Test func `It works over IPv6`() async throws {
        try await withCluster(host: "::1") { cluster, tenon in
            #expect(cluster.endpoints[0].hasPrefix("[::1]:"))
            try await tenon.keyspace("default").put("a", "1")
        }
    }

    @Test func `Increments through dropped answers add up exactly`() async throws {
        try await withCluster { cluster, tenon in
            cluster.set { state in
                state.faultOf = { number in
                    // On a slow machine, the retries of all workers travel together. Each such
                    // group would meet a fault, so the faults must end.
                    guard number < 300 else { return nil }
                    return number % 7 == 3 ? .dropAnswer : number % 11 == 5 ? .dropRequest : nil
                }
            }
            let keys = tenon.keyspace("default")
            try await withThrowingTaskGroup { group in
                for worker in 0..<8 {
                    group.addTask { try await Self.increment(keys, Bytes("c\(worker % 2)"), 20) }
                }
                try await group.waitForAll()
            }
            cluster.set { $0.faultOf = nil }
            for counter: Bytes in ["c0", "c1"] {
                #expect(try await keys.get(counter)?.bytes == "80")
            }
        }
    }

    /// Adds 1 so many times by compare-and-set.
    private static func increment(_ keys: Keyspace, _ key: Bytes, _ times: Int) async throws {
        for _ in 0..<times {
            while try await !hasIncremented(keys, key) {}
        }
    }

    private static func hasIncremented(_ keys: Keyspace, _ key: Bytes) async throws -> Bool {
        let now = try await keys.get(key)
        let sum = (now.flatMap { $0.bytes.text.flatMap(Int.init) } ?? 0) + 1
        let condition = now.map { Condition.version($0.version) } ?? .absent
        do {
            try await keys.put(key, Bytes(String(sum)), if: condition)
            return true
        } catch let error as TenonError where error.kind == .conditionFailed {
            return false
        }
    }

    @Test func `An answer that never comes is unknown at the deadline`() async throws {
        try await withCluster(nodes: 1) { cluster, tenon in
            cluster.set { $0.faultOf = { _ in .swallowAnswer } }
            let error = try await timeOut {
                try await tenon.keyspace("default").put("a", "1", timeout: $0)
            } until: { error in
                error.outcome == .unknown || cluster.state.withLock { $0.writesRun > 0 }
            }
            #expect(error.kind == .unavailable)
            #expect(error.outcome == .unknown)
        }
    }

    @Test func `Nobody there is unavailable at the deadline and says why`() async throws {
        try await withTenonClient(endpoints: ["127.0.0.1:1"]) { tenon in
            let error = try await timeOut {
                try await tenon.keyspace("default").put("a", "1", timeout: $0)
            } until: {
                $0.message.contains("connection refused")
            }
            #expect(error.kind == .unavailable)
            #expect(error.outcome == .notApplied)
        }
    }

    @Test func `Garbage from a node is survived`() async throws {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            try await keys.put("a", "1")
            cluster.set { $0.faults = [.garbage, .garbage] }
            #expect(try await keys.get("a")?.bytes == "1")
        }
    }

    @Test func `A new leader is found`() async throws {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            for leader: UInt32 in [1, 3, 2, 1] {
                cluster.set { $0.leader = NodeID(leader) }
                try await keys.put("a", "1")
            }
        }
    }

    @Test func `A cancelled task's call ends as cancelled`() async throws {
        try await withCluster(nodes: 1) { cluster, tenon in
            let keys = tenon.keyspace("default")
            try await keys.put("a", "0")
            cluster.set { $0.faults = [.swallowAnswer] }
            let task = Task { try await keys.put("a", "1") }
            while cluster.state.withLock({ $0.writesRun }) < 2 { await Task.yield() }
            task.cancel()
            let result = await task.result
            #expect { try result.get() } throws: {
                ($0 as? TenonError)?.kind == .cancelled && ($0 as? TenonError)?.outcome == .unknown
            }
        }
    }

    @Test func `Bounds are checked before anything is sent`() async throws {
        try await withCluster(nodes: 1) { cluster, tenon in
            let keys = tenon.keyspace("default")
            let longKey = Bytes([UInt8](repeating: 1, count: Limits.keyBytesMax + 1))
            let longValue = Bytes([UInt8](repeating: 1, count: Limits.valueBytesMax + 1))
            for (key, value): (Bytes, Bytes) in [(longKey, "v"), ("k", longValue)] {
                await #expect { try await keys.put(key, value) } throws: {
                    ($0 as? TenonError)?.kind == .tooLarge
                }
            }
            #expect(cluster.state.withLock { $0.requests } == 0)
        }
    }

    @Test func `A scan goes over tablets in both directions`() async throws {
        try await withCluster(border: "k05") { _, tenon in
            let keys = tenon.keyspace("default")
            let names = (0..<10).map { Bytes("k0\($0)") }
            for name in names { try await keys.put(name, name) }
            for limit in [1, 2, 3, 100] {
                for isReversed in [false, true] {
                    var seen: [Bytes] = []
                    let range = ScanRange(from: "k01", to: "k09", isReversed: isReversed)
                    for try await item in keys.scan(range, pageLimit: limit) {
                        seen.append(item.key)
                    }
                    let expected = Array(names[1..<9])
                    #expect(seen == (isReversed ? expected.reversed() : expected))
                }
            }
            var all = 0
            for try await _ in keys.scan() { all += 1 }
            #expect(all == 10)
        }
    }

    @Test func `the newest version of all tablets is held by each of them`() async throws {
        try await withCluster(border: "m") { cluster, tenon in
            let keys = tenon.keyspace("default")
            let old = try await keys.put("z", "1")
            cluster.set { $0.idleTablets[TabletID(3)] = old }
            let newest = try await keys.put("a", "1")
            #expect(try await keys.holdNewestVersion() == newest)
            #expect(cluster.state.withLock { $0.versionsAsked } == [nil, nil, newest, newest])
        }
    }

    @Test func `Many keys are read tablet by tablet and given in the order asked for`() async throws
    {
        try await withCluster(border: "m") { _, tenon in
            let keys = tenon.keyspace("default")
            for name: Bytes in ["z", "a", "m"] { try await keys.put(name, name) }
            let found = try await keys.readMany(["z", "b", "a", "m"])
            #expect(found.map { $0.value?.bytes } == ["z", nil, "a", "m"])
            #expect(found.map(\.at.tablet) == [3, 2, 2, 3].map { TabletID($0) })
        }
    }

    @Test func `many keys are read from a keyspace that another client has just created`()
        async throws
    {
        try await withCluster { cluster, tenon in
            try await tenon.keyspace("default").put("a", "1")
            cluster.set { state in
                state.newKeyspace = "orders"
                // The first node that the client asks is cut off from the others.
                state.oldDirectories = 1
            }
            let values = try await tenon.keyspace("orders").getMany(["a"])
            #expect(values.map { $0?.bytes } == ["1"])
        }
    }

    @Test func `a call with many keys waits for the first tablet until its deadline`() async throws
    {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            cluster.set { $0.editDirectory = { $0.tablets.removeAll { $0.keyspace == .default } } }
            _ = try await tenon.describe()
            await #expect(throws: TenonError.self) {
                try await keys.getMany(["a"], timeout: .milliseconds(200))
            }
            let emptyOnes = Locked((0..<10).makeIterator())
            cluster.set {
                $0.editDirectory = { directory in
                    guard emptyOnes.withLock({ $0.next() }) != nil else { return }
                    directory.tablets.removeAll { $0.keyspace == .default }
                }
            }
            #expect(try await keys.getMany(["a"]).count == 1)
            #expect(emptyOnes.withLock { $0.next() } == nil)
        }
    }

    @Test func `an answer that is too large comes in parts, all at one version`() async throws {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            for name: Bytes in ["a", "b", "c", "d", "e"] { try await keys.put(name, name) }
            cluster.set { $0.valuesOfAnswerMax = 2 }
            let found = try await keys.readMany(["e", "d", "c", "b", "a"])
            #expect(found.map { $0.value?.bytes } == ["e", "d", "c", "b", "a"])
            let first = found[0].at.version
            #expect(found.allSatisfy { $0.at.version == first })
            #expect(cluster.state.withLock { $0.versionsAsked } == [nil, first, first])
        }
    }

    @Test func `more and longer keys than one request may have are read in several`() async throws {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            let prefix = [UInt8](repeating: 7, count: Limits.keyBytesMax - 2)
            let longest = (0..<300).map { Bytes(prefix + [UInt8($0 / 256), UInt8($0 % 256)]) }
            try await keys.put(longest[299], "last")
            let values = try await keys.getMany(longest)
            #expect(values.count == 300)
            #expect(values.last??.bytes == "last")
            let short = (0..<5_000).map { Bytes("\($0)") }
            #expect(try await keys.getMany(short).count == 5_000)
        }
    }

    @Test func `Many records are put by tablet, and the last of a key wins`() async throws {
        try await withCluster(border: "m") { cluster, tenon in
            let keys = tenon.keyspace("default")
            let versions = try await keys.putMany([("z", "1"), ("a", "2"), ("z", "3"), ("b", "4")])
            #expect(versions.count == 4)
            #expect(versions[0] == versions[2] && versions[1] == versions[3])
            #expect(try await keys.getMany(["z", "a", "b"]).map { $0?.bytes } == ["3", "2", "4"])
            #expect(cluster.state.withLock { $0.writesRun } == 2)
            let many = (0..<2_000).map { (key: Bytes("a\($0)"), value: Bytes("\($0)")) }
            #expect(try await keys.putMany(many).count == 2_000)
            #expect(try await keys.get("a1999")?.bytes == "1999")
        }
    }

    @Test func `A read of many keys asks all tablets before the first has answered`() async throws {
        try await withCluster(border: "m") { cluster, tenon in
            cluster.state.withLock { $0.faultOf = { _ in .swallowAnswer } }
            _ = try await timeOut { timeout in
                cluster.set { $0.tabletsAsked = [] }
                _ = try await tenon.keyspace("default").getMany(["a", "z"], timeout: timeout)
            } until: { _ in
                cluster.state.withLock { $0.tabletsAsked.count == 2 }
            }
        }
    }

    @Test func `Many records go to all tablets before the first has answered`() async throws {
        try await withCluster(border: "m") { cluster, tenon in
            cluster.state.withLock { $0.faultOf = { _ in .swallowAnswer } }
            _ = try await timeOut { timeout in
                try await tenon.keyspace("default").putMany(["a": "1", "z": "2"], timeout: timeout)
            } until: { _ in
                cluster.state.withLock { $0.values.count == 2 }
            }
        }
    }

    @Test func `Of many records an error after the first request tells that a part is done`()
        async throws
    {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            let large = Bytes([UInt8](repeating: 7, count: 1 << 20))
            // Each of these is a request of its own.
            let records = (0..<3).map { (key: Bytes("k\($0)"), value: large) }
            try await keys.put("first", "1")
            cluster.set { state in
                let next = state.requests
                // Alone, this refusal would say that nothing was applied.
                state.faultOf = { $0 > next + 1 ? .refuse(Refusal(.invalid, "no")) : nil }
            }
            await #expect {
                try await keys.putMany(records)
            } throws: { ($0 as? TenonError)?.outcome == .unknown }
            await #expect {
                try await keys.putMany([("a", Bytes([UInt8](repeating: 7, count: 5 << 20)))])
            } throws: { ($0 as? TenonError)?.outcome == .notApplied }
        }
    }

    @Test func `Below cluster version 7, a range over tablets is deleted in parts`() async throws {
        try await withCluster(border: "m") { _, tenon in
            let keys = tenon.keyspace("default")
            for name: Bytes in ["a", "b", "m", "z"] { try await keys.put(name, name) }
            let deletion = try await keys.deleteRange(from: "b", to: "z")
            #expect(deletion.points.map(\.tablet) == [TabletID(2), TabletID(3)])
            #expect(deletion.version == deletion.points[1].version)
            let left = try await keys.getMany(["a", "b", "m", "z"]).map { $0?.bytes }
            #expect(left == ["a", nil, nil, "z"])
        }
    }

    @Test func `A transaction is of one tablet`() async throws {
        try await withCluster(border: "m") { _, tenon in
            let keys = tenon.keyspace("default")
            let result = try await keys.transaction(
                if: [KeyCondition(key: "a", condition: .absent)],
                then: [.put(key: "a", value: "1", condition: .none), .get(key: "a")])
            #expect(result.succeeded)
            #expect(result.results.count == 2)
            await #expect {
                try await keys.transaction(if: [], then: [.get(key: "a"), .get(key: "z")])
            } throws: { ($0 as? TenonError)?.kind == .invalid }
        }
    }

    @Test func `A client at its bound refuses as overloaded and goes on`() async throws {
        let cluster = try await FakeCluster(nodes: 1)
        var configuration = TenonClient.Configuration.patient
        configuration.callsInFlightMax = 1
        try await withTenonClient(endpoints: cluster.endpoints, configuration: configuration) {
            tenon in
            let keys = tenon.keyspace("default")
            try await keys.put("a", "0")
            cluster.set { $0.faults = [.swallowAnswer] }
            let stuck = Task { try await keys.put("a", "1") }
            while cluster.state.withLock({ $0.writesRun }) < 2 { await Task.yield() }
            await #expect { try await keys.get("a") } throws: {
                ($0 as? TenonError)?.kind == .overloaded
            }
            stuck.cancel()
            _ = await stuck.result
            #expect(try await keys.get("a")?.bytes == "1")
        }
        try await cluster.stop()
    }

    @Test func `Calls that fail at once never get each other's answers`() async throws {
        try await withCluster { _, tenon in
            try await tenon.keyspace("default").put("a", "1")
            try await withThrowingTaskGroup { group in
                for number in 0..<400 {
                    group.addTask { await Self.read(tenon, number) }
                }
                try await group.waitForAll()
            }
        }
    }

    /// Reads where the keyspace exists for every third number only.
    private static func read(_ tenon: TenonClient, _ number: Int) async {
        let isThere = number % 3 == 0
        let keys = tenon.keyspace(isThere ? "default" : "none-\(number)")
        do {
            let value = try await keys.get("a")
            #expect(value?.bytes == "1")
            #expect(isThere)
        } catch {
            let message = (error as? TenonError)?.message
            #expect(message?.contains("\"none-\(number)\"") == true)
        }
    }

    @Test func `A call after the shutdown is refused`() async throws {
        let tenon = try TenonClient(endpoints: [Endpoint("127.0.0.1:1")])
        await tenon.shutdown()
        await #expect { try await tenon.keyspace("default").get("a") } throws: {
            ($0 as? TenonError)?.kind == .unavailable
        }
    }

    /// `withTenonClient` ends the client as well.
    @Test func `A client can be shut down twice, and from two tasks`() async throws {
        let tenon = try TenonClient(endpoints: [Endpoint("127.0.0.1:1")])
        async let other: Void = tenon.shutdown()
        await tenon.shutdown()
        await other
        await tenon.shutdown()
    }

    @Test func `Many tasks share one connection a node`() async throws {
        try await withCluster { cluster, tenon in
            let keys = tenon.keyspace("default")
            try await withThrowingTaskGroup { group in
                for worker in 0..<64 {
                    group.addTask {
                        for step in 0..<20 {
                            let key = Bytes("\(worker)-\(step)")
                            try await keys.put(key, key)
                            #expect(try await keys.get(key)?.bytes == key)
                        }
                    }
                }
                try await group.waitForAll()
            }
            #expect(cluster.state.withLock { $0.writesRun } == 64 * 20)
        }
    }
}
