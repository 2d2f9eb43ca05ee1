import CoreMetrics
import TenonCore
import TenonWire
import Testing

@testable import TenonClient

@Suite struct ClientMetricsTests {
    /// A backend that lists each recorded value with its name and labels.
    private final class Backend: MetricsFactory {
        let lines = Locked<[String]>([])

        func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
            Series(label, dimensions, self)
        }

        func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
            Series(label, dimensions, self)
        }

        func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool)
            -> any RecorderHandler
        { NOOPMetricsHandler.instance }

        func destroyCounter(_ handler: any CounterHandler) {}
        func destroyTimer(_ handler: any TimerHandler) {}
        func destroyRecorder(_ handler: any RecorderHandler) {}
    }

    private final class Series: CounterHandler, TimerHandler {
        private let name: String
        private let backend: Backend

        init(_ label: String, _ dimensions: [(String, String)], _ backend: Backend) {
            name = ([label] + dimensions.map(\.1)).joined(separator: " ")
            self.backend = backend
        }

        func increment(by amount: Int64) {
            backend.lines.withLock { $0.append("\(name) \(amount)") }
        }
        func recordNanoseconds(_ duration: Int64) { increment(by: duration) }
        func reset() {}
    }

    @Test func `a call is reported as a duration or as an error`() {
        let backend = Backend()
        let metrics = ClientMetrics(to: backend)
        metrics.count(.get, .success(.done), after: .microseconds(5))
        metrics.count(.put, .failure(TenonError(.overloaded, .notApplied, "")), after: .seconds(1))
        #expect(
            backend.lines.withLock { $0 } == [
                "tenon_client_call_duration_seconds get 5000",
                "tenon_client_errors_total put overloaded notApplied 1",
            ])
    }
}
