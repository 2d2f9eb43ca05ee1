import NIOCore
import NIOPosix
import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

@Suite(.waits) struct CallTests {
    @Test func `A slot is found by its newest number only`() {
        var map = SlotMap(vacant: "")
        let first = map.insert { $0 = "a" }
        let slot = SlotMap<String>.slot(of: first)
        #expect(map.find(first) == slot && map[slot] == "a" && map.count == 1)
        map.remove(at: slot) { $0 = "" }
        #expect(map.find(first) == nil && !map.isUsed(slot) && map.count == 0)
        #expect(map[slot].isEmpty, "what was taken out is kept in memory")
        map.reuseEmptied()
        let second = map.insert { $0 = "b" }
        #expect(SlotMap<String>.slot(of: second) == slot)
        #expect(map.find(first) == nil && map.find(second) == slot)
    }

    @Test func `A call that has ended leaves nothing in its slot`() {
        var call = Call(
            work: .write(.get(key: "a")), route: .key(keyspace: "k", "a"), deadline: .zero)
        var slot = PendingCall.vacant
        slot.begin(&call, for: .caller(1))
        (slot.stage, slot.asked, slot.neededDirectory) = (.sent(link: 1), [NodeID(1)], 2)
        slot.vacate()
        #expect(slot.stage == .unrouted && slot.asked.isEmpty && slot.neededDirectory == nil)
        if case (.ask(.describe), .anywhere) = (slot.call.work, slot.call.route) { return }
        Issue.record("the slot keeps the key in memory")
    }

    @Test func `The executor runs more tasks than fit into a batch, all on its event loop`() async {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let (executor, count) = (LoopExecutor(loop), 3 * LoopExecutor.batchJobsMax + 1)
        let parent = Task(executorPreference: executor) {
            await withTaskGroup(of: Bool.self) { group in
                for _ in 0..<count { group.addTask { loop.inEventLoop } }
                var onLoop = 0
                for await isOnLoop in group where isOnLoop { onLoop += 1 }
                return onLoop
            }
        }
        #expect(await parent.value == count)
    }

    @Test func `A cancellation after the shutdown gives the event loop no task`() {
        let inbox = Inbox(callsMax: 1, bytesMax: 1)
        inbox.close()
        #expect(!inbox.cancel(inbox.nextToken()))
    }

    @Test func `A call accepts the answers of its kind and any refusal`() {
        let point = ReadPoint(tablet: TabletID(2), version: .zero)
        let answers: [Answer] = [
            .outcome(.duplicate, at: point), .value(nil, at: point), .values([], at: point),
            .page([], next: nil, at: point), .directory(Stage.directory()), .done,
        ]
        let accepted: [(Call.Work, [Int])] = [
            (.write(.delete(key: "a", condition: .none)), [0]),
            (.ask(.get(key: "a", at: nil)), [1]),
            (.ask(.getMany(keys: [], at: nil)), [2]),
            (.ask(.scan(ScanRequest(from: "", to: nil, limit: 1))), [3]), (.ask(.describe), [4]),
            (.ask(.transferLeadership(to: NodeID(1))), [5]), (.ask(.contentDigest), [0, 5]),
            (.ask(.status), []),
        ]
        for (work, expected) in accepted {
            let call = Call(work: work, route: .anywhere, deadline: .zero)
            #expect(answers.indices.filter { call.answers.accept(answers[$0]) } == expected)
            #expect(call.answers.accept(.refusal(Refusal(.unavailable, ""))))
        }
    }
}
