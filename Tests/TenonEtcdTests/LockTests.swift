import FoundationEssentials
import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import Testing

@testable import TenonEtcd

@Suite struct LockTests {
    /// A call of `Lock` or `Campaign` in a task.
    private struct Contender {
        let task: Task<EtcdLockResponse, any Error>
        let isDone: Locked<Bool>
    }

    /// A lock that lease 1 holds. The leases 2 and 3 exist too.
    private struct Door {
        let gateway: MemoryGateway
        let waiters = LockWaiters()

        init() async throws {
            gateway = try await MemoryGateway()
            for id: Int64 in 1...3 { try await gateway.call(.lease(id, seconds: 60)) }
            #expect(try await key(of: begin(1)) == "door/1")
        }

        var keys: [String] { get async throws { try await gateway.contents().keys.sorted() } }

        func begin(_ lease: Int64, willRetry: Bool = false, campaigns: Bool = false) -> Contender {
            let (service, isDone) = (gateway.service, Locked(false))
            let calls = LockCalls(service, .everything, waiters) { willRetry }
            let task = Task {
                defer {
                    isDone.withLock { $0 = true }
                    service.wake()
                }
                guard campaigns else {
                    return try await calls.lock(
                        .with { ($0.name, $0.lease) = ("door".data, lease) })
                }
                let won = try await calls.campaign(
                    .with { ($0.name, $0.lease, $0.value) = ("door".data, lease, "new".data) })
                return EtcdLockResponse.with { ($0.header, $0.key) = (won.header, won.leader.key) }
            }
            return Contender(task: task, isDone: isDone)
        }

        /// Begins a call, and returns when it watches its own key and that of its predecessor.
        func wait(_ lease: Int64, willRetry: Bool = false) async throws -> Contender {
            let before = gateway.service.figures.watches
            let contender = begin(lease, willRetry: willRetry)
            try await gateway.run {
                gateway.service.figures.watches == before + 2 || contender.isDone.withLock { $0 }
            }
            try #require(!contender.isDone.withLock { $0 })
            return contender
        }

        /// Returns when `count` requests wait for the executor, which runs none of them meanwhile.
        func gather(_ count: Int) async throws {
            var signals = gateway.service.signals.makeAsyncIterator()
            var taken: [Submission] = []
            while taken.count < count {
                try #require(await signals.next() != nil)
                taken += gateway.service.take()
            }
            for each in taken {
                try gateway.service.submit(
                    each.request, byteCount: 0, from: each.caller, .everything)
            }
        }

        func key(of contender: Contender) async throws -> String {
            try await gateway.run { contender.isDone.withLock { $0 } }
            return try await contender.task.value.key.text
        }

        func cancel(_ contender: Contender) async {
            contender.task.cancel()
            await #expect(throws: (any Error).self) { try await key(of: contender) }
        }
    }

    @Test func `a waiter whose lease ends fails, and lets nobody pass the holder`() async throws {
        let door = try await Door()
        let (second, third) = (try await door.wait(2), try await door.wait(3))
        try await door.gateway.call(.revoke(.with { $0.id = 2 }))
        await #expect(throws: EtcdError.sessionExpired) { try await door.key(of: second) }
        try await door.gateway.call(.remove("door/1"))
        #expect(try await door.key(of: third) == "door/3")
        #expect(try await third.task.value.header.revision == 6)
    }

    @Test(arguments: [false, true])
    func `only a waiter that the gateway sends away keeps its place`(willRetry: Bool) async throws {
        let door = try await Door()
        await door.cancel(try await door.wait(2, willRetry: willRetry))
        #expect(try await door.keys == (willRetry ? ["door/1", "door/2"] : ["door/1"]))
    }

    @Test func `a cancelled call leaves the key to its repetition`() async throws {
        let door = try await Door()
        let (old, repeated) = (try await door.wait(2), try await door.wait(2))
        await door.cancel(old)
        try await door.gateway.call(.remove("door/1"))
        #expect(try await door.key(of: repeated) == "door/2")
        #expect(try await door.keys == ["door/2"])
    }

    @Test(arguments: [false, true], [false, true])
    func `two calls that are cancelled at their start leave no key`(isFree: Bool, campaigns: Bool)
        async throws
    {
        let door = try await Door()
        if isFree { try await door.gateway.call(.remove("door/1")) }
        let both = (0..<2).map { _ in door.begin(2, campaigns: campaigns) }
        try await door.gather(2)
        for contender in both { contender.task.cancel() }
        for contender in both { await door.cancel(contender) }
        #expect(try await door.keys == (isFree ? [] : ["door/1"]))
    }

    @Test(arguments: [false, true])
    func `a waiter that returns and is cancelled at once gives up its place`(campaigns: Bool)
        async throws
    {
        let door = try await Door()
        await door.cancel(try await door.wait(2, willRetry: true))
        await door.cancel(door.begin(2, campaigns: campaigns))
        #expect(try await door.keys == ["door/1"])
    }

    @Test func `a cancelled call leaves the key with which an overlapping call has won`()
        async throws
    {
        let door = try await Door()
        try await door.gateway.call(.remove("door/1"))
        let (cancelled, winner) = (door.begin(2), door.begin(2))
        try await door.gather(2)
        await door.cancel(cancelled)
        #expect(try await door.key(of: winner) == "door/2")
        #expect(try await door.keys == ["door/2"])
    }

    @Test(arguments: [[1, 2], [2, 1]] as [[Int64]], [1, 2] as [Int64])
    func `only the newest key of a lease decides on its deletion`(order: [Int64], kept: Int64) {
        let (waiters, deleted) = (LockWaiters(), Locked<[Int64]>([]))
        for _ in order { waiters.enter("door/1".data) }
        for revision in order {
            var finding = LockWaiters.Finding(revision: revision, isKept: revision == kept)
            finding.withdraw = { deleted.withLock { $0.append(revision) } }
            waiters.leave("door/1".data, with: finding)
        }
        let expected: [Int64] = kept == 2 ? [] : [2]
        #expect(deleted.withLock { $0 } == expected)
    }

    @Test func `a holder that repeats and cancels its call keeps the lock`() async throws {
        let door = try await Door()
        await door.cancel(door.begin(1))
        #expect(try await door.keys == ["door/1"])
    }
}
