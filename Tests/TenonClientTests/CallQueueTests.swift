import TenonCore
import TenonWire
import Testing

@testable import TenonDispatch

@Suite struct CallQueueTests {
    private func put(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none, in keyspace: String = "k",
        context: CallContext? = nil
    ) -> Call {
        Call(
            work: .write(.put(key: key, value: value, condition: condition)),
            route: .key(keyspace: keyspace, key), deadline: .zero + .seconds(key.count),
            context: context)
    }

    private func get(_ key: Bytes, at version: Timestamp? = nil) -> Call {
        Call(
            work: .ask(.get(key: key, at: version, staleness: .none)),
            route: .key(keyspace: "other", key), deadline: .zero + .seconds(9))
    }

    /// Adds the calls as an inbox does. Returns whether each was packed.
    private func add(_ calls: [Call], to queue: inout CallQueue) -> [Bool] {
        calls.map { call in
            if queue.pack(call) { return true }
            queue.append(call)
            return false
        }
    }

    private func texts(of queue: inout CallQueue) -> [String] {
        var texts: [String] = []
        queue.removeAll { texts.append("\($0)") }
        return texts
    }

    @Test func `calls leave as they came, whether packed or not`() {
        let context = CallContext(session: nil, trace: .none, readBytesMax: 1)
        var unrepeated = get("u")
        unrepeated.isRepeated = false
        let misrouted = Call(work: get("m").work, route: .key(keyspace: "k", "n"), deadline: .zero)
        let cases = [
            (put("a", "1"), true), (put("bb", "2", if: .absent), false), (get("ccc"), true),
            (put("", "", in: "empty"), true), (get("d", at: Timestamp(7)), false),
            (put("e", "5", context: context), false), (unrepeated, false), (misrouted, false),
            (put("f", Bytes([UInt8](repeating: 6, count: 70_000))), false), (put("gg", "7"), true),
        ]
        var queue = CallQueue()
        for _ in 0..<2 {
            #expect(add(cases.map(\.0), to: &queue) == cases.map(\.1))
            #expect(queue.count == cases.count)
            #expect(texts(of: &queue) == cases.map { "\($0.0)" })
            #expect(queue.isEmpty)
        }
    }

    @Test func `a waiting call keeps a bounded number of other bytes in memory`() {
        var queue = CallQueue()
        let call = put("k", Bytes([UInt8](repeating: 1, count: 1_023)))
        let packed = add(Array(repeating: call, count: 100), to: &queue)
        #expect(packed.count { $0 } == CallQueue.packedBytesMax / 1_024)
        #expect(texts(of: &queue).count == 100)
    }
}
