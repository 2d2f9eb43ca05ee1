import TenonCore
import TenonWire
import Testing

@testable import TenonDispatch

/// A client with more calls than each wake visits.
@Suite struct ManyCallsTests {
    @Test func `A node that offers no batches gets single requests`() throws {
        var stage = try Stage()
        try stage.settle()
        for token in UInt64(0)..<40 {
            let call = Call(
                work: .ask(.get(key: "a", at: nil)), route: .key(keyspace: "default", "a"),
                deadline: stage.now + .seconds(1))
            _ = stage.dispatch.submit(call, token: token, at: stage.now)
        }
        stage.act()
        try stage.openAll()
        #expect(stage.sent.count == 40)
    }

    @Test func `Wakes skip sent calls, but miss no pause, silence or deadline`() throws {
        var stage = try Stage()
        try stage.settle()
        let deadline = stage.now + .seconds(2)
        for _ in 0..<40 { stage.get("a", seconds: 2) }
        try stage.openAll()
        let first = stage.sent[0]
        try stage.answer(first, .refusal(Refusal(.overloaded, "", retryAfterMilliseconds: 10)))
        stage.pass(.milliseconds(30))
        #expect(stage.sent.last?.id == first.id && stage.dispatch.census.nextVisit == deadline)
        stage.pass(.milliseconds(1_969))
        #expect(stage.ended.isEmpty)
        #expect(stage.sent.contains { $0.id == Dispatch.pingID && $0.link == first.link })
        stage.pass(.milliseconds(1))
        #expect(stage.ended.count == 40)
    }
}
