import TenonCore
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonRequestGate

struct RequestAdmissionTests {
    @Test func `a request waits for a free place, and the wait shortens its timeout`() throws {
        let admission = RequestAdmission(waitMax: .milliseconds(200), windowMin: 64)
        let client = ClientConnection(
            ClientAccount(
                id: ConnectionID(1), as: .insecure,
                memory: ClientMemory(NodeConfiguration(name: "n1", members: [])),
                meter: RequestMeter(slowBound: .seconds(1))), now: .zero)
        let header = RequestHeader(
            epoch: .first, timeoutMilliseconds: 100, tablet: TabletID(2), generation: .first)
        let request = Request(header: header, body: .get(key: "k", at: nil))
        var waiters = (0...64).map { client.began(RequestID(.init($0)), bytes: 1, now: .zero) }
        let started = (0...64).filter {
            admission.start(request, of: .default, for: &waiters[$0], now: .zero)
        }
        #expect(started == Array(0..<64) && admission.pressure == .busy)
        #expect(admission.enqueue(request, of: .default, waiters[64], now: .zero) == nil)
        #expect(admission.takeStartable(now: .zero).isEmpty && admission.pressure == .full)

        admission.finish(waiters[0].ticket, isServed: true)
        let later = Instant.zero + .milliseconds(30)
        var next = try #require(admission.takeStartable(now: later).first)
        let isAwaited = next.item.begin(with: next.ticket, now: later)
        #expect(isAwaited && next.item.request.header.timeoutMilliseconds == 70)
    }

    @Test(arguments: [0, 250])
    func `the window grows at 300 ms a request only if distance is the cause`(lag: Int) {
        var window = AdmissionWindow(sizeMin: 2_048, span: .milliseconds(100))
        for round in 1...30 {
            window.note(served: window.size / 3)
            window.update(now: .zero + .milliseconds(100 * round), lag: .milliseconds(lag))
        }
        #expect(lag == 0 ? window.size == 2_048 : window.size > 4_096)
    }
}
