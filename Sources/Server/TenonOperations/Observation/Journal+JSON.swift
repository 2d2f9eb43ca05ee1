import TenonCore
package import TenonText
package import TenonWire

extension Notice.Event {
    /// The section of `Docs/Guides/Runbooks.md` for this event; nil if no step is needed.
    package var runbook: String? {
        switch self {
        case .modeChanged: "a-node-is-down"
        case .logFull: "a-disk-fills-up"
        case .failurePredicted, .fileFailed: "a-disk-is-slow"
        case .logDamaged, .storeDamaged, .fileDamaged, .replicaQuarantined, .digestsDiffer:
            "data-is-damaged"
        case .clockWrong, .clockStopped, .entryUntimely: "a-clock-is-wrong"
        case .certificateWarning: "a-certificate-expires"
        case .faultInjected: "fault-injection-is-enabled"
        default: nil
        }
    }
}

extension NodeEvent {
    /// Returns the event of a node as JSON.
    package func json(on node: String) -> JSON {
        let runbook = notice.level == .info ? nil : notice.event.runbook
        return [
            "time": .string(time.text), "node": .string(node), "level": .string("\(notice.level)"),
            "event": .string(notice.event.rawValue),
            "tablet": notice.tablet.map { .integer($0.rawValue) } ?? .null,
            "text": .string(notice.text), "repeats": .integer(repeats),
            "runbook": runbook.map(JSON.string) ?? .null,
        ]
    }
}

extension SlowOperation {
    /// The digest of the key as text; nil if the key is unknown.
    package var keyText: String? { keyDigest == 0 ? nil : hexadecimal(keyDigest, digits: 16) }

    /// Returns the operation of a node as JSON.
    package func json(on node: String) -> JSON {
        let parts = Phases.all.map {
            JSON.Member($0.name, .integer(phases[keyPath: $0.span].nanoseconds / 1_000))
        }
        return [
            "time": .string(time.text), "node": .string(node), "op": .string("\(kind)"),
            "keyspace": .string(keyspace), "tablet": .integer(tablet.rawValue),
            "principal": .string(client.principal), "address": .string(client.address),
            "keyDigest": keyText.map(JSON.string) ?? .null,
            "micros": .integer(duration.nanoseconds / 1_000), "phaseMicros": .object(parts),
            "refusal": refusal.map { .string("\($0)") } ?? .null,
            "traceparent": trace.exists ? .string(trace.text) : .null,
        ]
    }
}

extension [HistoryPoint] {
    /// The times in Unix milliseconds, and a list of equal length for each series.
    package var json: JSON {
        .object(
            [.init("timeMs", .array(map { .integer($0.time.milliseconds) }))]
                + HistoryPoint.Series.allCases.map { series in
                    JSON.Member("\(series)", .array(map { .integer($0[series]) }))
                })
    }
}
