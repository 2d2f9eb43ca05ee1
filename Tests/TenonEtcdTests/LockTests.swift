import FoundationEssentials
import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import Testing

@testable import TenonEtcd

@Suite struct LockTests {
    /// A call of `Lock` in a task.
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

        func begin(_ lease: Int64, willRetry: Bool = false) -> Contender {
            let (service, isDone) = (gateway.service, Locked(false))
            let calls = LockCalls(service, .everything, waiters) { willRetry }
            let task = Task {
                defer {
                    isDone.withLock { $0 = true }
                    service.wake()
                }
                return try await calls.lock(.with { ($0.name, $0.lease) = ("door".data, lease) })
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

    @Test func `a holder that repeats and cancels its call keeps the lock`() async throws {
        let door = try await Door()
        await door.cancel(door.begin(1))
        #expect(try await door.keys == ["door/1"])
    }
}
