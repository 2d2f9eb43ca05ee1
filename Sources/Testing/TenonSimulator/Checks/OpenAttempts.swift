internal import TenonCore
internal import TenonWire

/// Counts, on a client's connections, the attempts of each write that may have run (Rule S3).
///
/// The histories expose a wrong "not applied" only if the write takes effect, and a read sees it.
/// This count exposes each claim for which the client has no proof.
struct OpenAttempts {
    private var counts: [RequestID: Int] = [:]

    /// Notes the whole frames that the client writes to a connection.
    mutating func sent(_ bytes: [UInt8]) {
        var decoder = FrameDecoder()
        decoder.append(bytes)
        while let frame = try? decoder.next() {
            if frame.kind == .request, case .write? = try? Request(from: frame.body).body {
                counts[frame.id, default: 0] += 1
            } else if frame.kind == .requestBatch, let batch = try? RequestBatch(from: frame.body),
                batch.kind.isWrite
            {
                for member in batch.members { counts[member.id, default: 0] += 1 }
            }
        }
    }

    /// Notes a frame with a single answer. The answer ends an attempt, unless it is a refusal with
    /// an unknown outcome.
    mutating func answered(by frame: Frame) {
        guard let count = counts[frame.id] else { return }
        if case .refusal(let refusal)? = try? Answer(from: frame.body), refusal.isOutcomeUnknown {
            return
        }
        counts[frame.id] = count - 1
    }

    /// Forgets a call that has ended. Returns the number of its attempts that may have run.
    mutating func end(_ id: RequestID) -> Int { counts.removeValue(forKey: id) ?? 0 }
}
