import TenonCore
import Testing

@testable import TenonServer

struct ClientCutTests {
    @Test func `a connection that has lost a frame does not continue after the fault`() {
        var cut = ClientCut()
        let (busy, idle) = (ConnectionID(1), ConnectionID(2))
        #expect(cut.judge(on: busy) == .pass)
        cut.isActive = true
        #expect(cut.judge(on: busy) == .drop)
        cut.isActive = false
        #expect(cut.judge(on: busy) == .close)
        #expect(cut.judge(on: idle) == .pass)
    }
}
