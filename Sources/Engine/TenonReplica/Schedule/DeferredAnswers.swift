import TenonCore
import TenonRequestGate
import TenonStore
import TenonWire

/// The answers that a worker has prepared for one tablet. The event loop delivers them, because
/// all tablets share the connections, the meter and the audit queue.
///
/// The worker also encodes most answers, so the loop only copies their frames.
final class DeferredAnswers {
    /// Bytes of answers after which the worker leaves further reads to the loop.
    private static let bytesMax = 256 << 10
    /// Bytes of the largest answer to a read that is kept. The loop repeats a larger read.
    private static let answerBytesMax = 2 << 20
    /// The number of elements up to which a list keeps its memory for the next turn.
    private static let keptCountMax = 256

    private var frames = ByteWriter()
    private var entries: [(times: ProposalTimes, first: RequestWaiter)] = []
    private var answers: [(waiter: RequestWaiter, answer: Answer, frame: Range<Int>?)] = []
    /// The reads, each with the result of its look-up; nil if the loop must serve the read.
    private var reads: [(read: PendingRead, found: StoreRead<Answer>?, frame: Range<Int>?)] = []
    private var valueBytes = 0
    private var hasLeftRead = false

    /// Whether the worker may serve another read.
    var takesReads: Bool { !hasLeftRead && max(valueBytes, frames.count) < Self.bytesMax }

    // MARK: On the worker

    /// Keeps the times of an applied entry for the meter.
    func add(_ times: ProposalTimes, first: RequestWaiter) { entries.append((times, first)) }

    /// Keeps an answer that does not wait for its client: an outcome or a refusal.
    func add(_ answer: Answer, to waiter: RequestWaiter) {
        // The connection decides whether it has memory for an outcome with values.
        let frame = answer.outcomeValueBytes == 0 ? encode(answer, to: waiter) : nil
        answers.append((waiter, answer, frame))
    }

    /// Keeps the result of a look-up.
    func add(_ found: StoreRead<Answer>, for read: PendingRead) {
        guard case .ready(let answer) = found else { return reads.append((read, found, nil)) }
        let bytes = answer.valueBytes
        guard bytes <= Self.answerBytesMax else { return leave(read) }
        valueBytes += bytes
        let frame = encode(answer, to: read.waiter)
        reads.append((read, frame == nil ? found : .ready(answer.withoutData), frame))
    }

    /// Leaves this read and all later reads to the loop.
    func leave(_ read: PendingRead) {
        hasLeftRead = true
        reads.append((read, nil, nil))
    }

    /// Returns the place of the answer's frame; nil if the loop may still replace the answer.
    private func encode(_ answer: Answer, to waiter: RequestWaiter) -> Range<Int>? {
        guard waiter.followUp == nil, !waiter.isBatch else { return nil }
        let start = frames.count
        let excess = frames.frameIfFits(.answer, id: waiter.request) { answer.encode(to: &$0) }
        return excess == nil ? start..<frames.count : nil
    }

    // MARK: On the event loop

    /// Passes everything to the connections and the meter, and forgets it.
    func deliver(of tablet: Tablet, into output: inout TabletOutput) {
        deliver(Bytes(frames.bytes), of: tablet, into: &output)
        entries.removeAll(keepingCapacity: entries.count <= Self.keptCountMax)
        answers.removeAll(keepingCapacity: answers.count <= Self.keptCountMax)
        reads.removeAll(keepingCapacity: reads.count <= Self.keptCountMax)
        if frames.count <= Self.bytesMax { frames.removeAll() } else { frames = ByteWriter() }
        (valueBytes, hasLeftRead) = (0, false)
    }

    private func deliver(_ bytes: Bytes, of tablet: Tablet, into output: inout TabletOutput) {
        for (times, first) in entries { first.meter.applied(times, first: first) }
        for (waiter, answer, frame) in answers {
            tablet.answer(waiter, answer, framed: frame.map { bytes[$0] }, into: &output)
        }
        for (var read, found, frame) in reads {
            // Answers of other tablets may have filled the connection since the look-up.
            if let found, read.mayLookUp {
                tablet.finish(&read, with: found, framed: frame.map { bytes[$0] }, into: &output)
            } else {
                tablet.serve(&read, into: &output)
            }
        }
    }
}

extension Answer {
    /// The answer to a read without its keys and values, which the worker can then release.
    fileprivate var withoutData: Answer {
        switch self {
        case .value(_, let point): .value(nil, at: point)
        case .values(_, let point): .values([], at: point)
        case .page(_, let next, let point): .page([], next: next, at: point)
        default: self
        }
    }
}
