import Synchronization
import TenonCore
import TenonEtcd
import TenonText

/// Counts the calls in gRPC and JSON, under the names of etcd's metrics. Any thread may use it.
final class CallMetrics: Sendable {
    private struct Tally {
        var started = 0
        /// The ended calls, by the number of their status.
        var ended = [Int](repeating: 0, count: CallMetrics.codeNames.count)
        var durations = DurationHistogram()
    }

    /// The status codes of gRPC as Go prints them, in the order of their numbers.
    private static let codeNames = [
        "OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound",
        "AlreadyExists", "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted",
        "OutOfRange", "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated",
    ]

    /// The sizes of all messages.
    let receivedBytes = Atomic<Int>(0)
    let sentBytes = Atomic<Int>(0)
    private let tallies = EtcdMethod.allCases.map { _ in Locked(Tally()) }

    func began(_ method: EtcdMethod) { tallies[method.rawValue].withLock { $0.started += 1 } }

    func ended(_ method: EtcdMethod, _ code: EtcdError.Code, after time: TimeSpan) {
        tallies[method.rawValue].withLock { tally in
            tally.ended[code.rawValue] += 1
            tally.durations.record(time)
        }
    }

    /// Adds all series. They begin at 0, so that `rate` sees the first error.
    func write(to page: inout PrometheusText) {
        let rows = zip(EtcdMethod.allCases, tallies).map { method, tally in
            let path = method.paths.grpc.split(separator: "/").map(String.init)
            let stream = method.hasManyRequests ? "bidi_stream" : "server_stream"
            return (path[1], path[0], method.isStream ? stream : "unary", tally.withLock { $0 })
        }
        page.begin(.counter, "grpc_server_started_total", "Calls that have begun.")
        for (name, service, type, tally) in rows {
            page.add(
                tally.started, ["grpc_method": name, "grpc_service": service, "grpc_type": type])
        }
        page.begin(.counter, "grpc_server_handled_total", "Calls that have ended.")
        for (name, service, type, tally) in rows {
            for (code, count) in zip(Self.codeNames, tally.ended) {
                let labels: PrometheusText.Labels = [
                    "grpc_code": code, "grpc_method": name, "grpc_service": service,
                    "grpc_type": type,
                ]
                page.add(count, labels)
            }
        }
        page.begin(.histogram, "grpc_server_handling_seconds", "The durations of calls.")
        for (name, service, type, tally) in rows {
            page.add(
                tally.durations, ["grpc_method": name, "grpc_service": service, "grpc_type": type])
        }
        page.counter(
            "etcd_network_client_grpc_received_bytes_total", "The size of all requests.",
            receivedBytes.load(ordering: .relaxed))
        page.counter(
            "etcd_network_client_grpc_sent_bytes_total", "The size of all answers.",
            sentBytes.load(ordering: .relaxed))
    }
}
