internal import CoreMetrics
internal import TenonCore
internal import TenonWire

/// Reports the calls of a client to the program's backend of swift-metrics, if it has one.
struct ClientMetrics {
    private let factory: any MetricsFactory
    /// By the raw value of ``RequestKind``.
    private let durations: [CoreMetrics.Timer]
    /// Whether the program has a backend.
    let isUsed: Bool

    init(to factory: any MetricsFactory = MetricsSystem.factory) {
        self.factory = factory
        isUsed = !(factory is NOOPMetricsHandler)
        durations = RequestKind.allCases.map {
            CoreMetrics.Timer(
                label: "tenon_client_call_duration_seconds", dimensions: [("op", "\($0)")],
                factory: factory)
        }
    }

    /// Counts a call that has ended after `duration`, including all its attempts.
    func count(_ kind: RequestKind, _ result: CallResult, after duration: TimeSpan) {
        guard case .failure(let error) = result else {
            return durations[Int(kind.rawValue)].recordNanoseconds(duration.nanoseconds)
        }
        guard error.kind != .moved else { return }
        let dimensions = [
            ("op", "\(kind)"), ("error", "\(error.kind)"), ("outcome", error.outcome.rawValue),
        ]
        Counter(label: "tenon_client_errors_total", dimensions: dimensions, factory: factory)
            .increment()
    }
}
