import TenonCore
import TenonStore
import TenonWaiting
import TenonWire

/// The reads that a worker has run for one tablet. The event loop finishes them, because all tablets
/// share the memory of the clients.
///
/// The worker also encodes most answers, so the loop only copies their frames.
final class WorkerOutput {
    /// Bytes of answers after which the worker leaves further reads to the loop.
    private static let bytesMax = 256 << 10
    /// Bytes of the largest answer to a read that is kept. The loop repeats a larger read.
    private static let answerBytesMax = 2 << 20
    /// The number of reads up to which the list keeps its memory for the next turn.
    private static let keptCountMax = 256

    /// The list that the tablet borrows for its replies, because it keeps its memory.
    var replies = Replies()
    /// The reads, each with the result of its look-up; nil if the loop must serve the read.
    private var reads: [(read: PendingRead, found: StoreRead<Answer>?, frame: Range<Int>?)] = []
    private var answerBytes = 0
    private var hasLeftRead = false

    /// Whether the worker may serve another read.
    var takesReads: Bool { !hasLeftRead && answerBytes < Self.bytesMax }

    // MARK: On the worker

    /// Keeps the result of a look-up.
    func add(_ found: StoreRead<Answer>, for read: PendingRead, encodingInto replies: inout Replies)
    {
        guard case .ready(let answer) = found else { return reads.append((read, found, nil)) }
        let bytes = answer.valueBytes
        guard bytes <= Self.answerBytesMax else { return leave(read) }
        let frame = replies.encode(answer, to: read.waiter)
        answerBytes += frame?.count ?? bytes
        reads.append((read, frame == nil ? found : .ready(answer.withoutData), frame))
    }

    /// Leaves this read and all later reads to the loop.
    func leave(_ read: PendingRead) {
        hasLeftRead = true
        reads.append((read, nil, nil))
    }

    // MARK: On the event loop

    /// Adds the answers of the reads to `output`, and forgets the reads.
    func finishReads(of tablet: Tablet, into output: inout TabletOutput) {
        for (var read, found, frame) in reads {
            // Answers of other tablets may have used the client's memory since the look-up.
            if let found, read.mayLookUp {
                tablet.finish(&read, with: found, frame: frame, into: &output)
            } else {
                tablet.serve(&read, into: &output)
            }
        }
        reads.removeAll(keepingCapacity: reads.count <= Self.keptCountMax)
        answerBytes = 0
        hasLeftRead = false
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
