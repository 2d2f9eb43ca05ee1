import TenonCore
import TenonWire

/// An encoded transaction that pays several accounts of a tablet, and writes a numbered receipt.
///
/// Only the session and the receipt differ between its requests. So a request costs its sender a
/// copy, but each replica a read and a write for every account.
struct Payroll {
    private static let accountCount: UInt64 = 4_096
    private static let receiptMark = Array("/receipt/".utf8)

    /// The bytes before the session, between the session and the receipt's number, and after it.
    private let head: [UInt8]
    private let middle: [UInt8]
    private let tail: [UInt8]

    init(
        paying count: Int, in tablet: TabletDescriptor, _ header: RequestHeader,
        _ random: inout SeededGenerator
    ) {
        let first = random.below(Self.accountCount)
        let payments: [Operation] = (0..<UInt64(count)).map {
            let account = (first + $0 * 61) % Self.accountCount
            return .add(Addition(key: Bytes(tablet.lower.array + "/\(account)".utf8), amount: 1))
        }
        let key = Bytes(Self.receiptPrefix(in: tablet).array + [UInt8](repeating: 0, count: 8))
        let steps = payments + [.put(key: key, value: "paid", condition: .none)]
        let session = Session(
            client: ClientID(using: &random), sequence: SequenceNumber(0), firstIssue: .zero,
            lowWaterMark: SequenceNumber(0))
        let command = Command(
            operation: .transaction(Transaction(conditions: [], then: steps)), session: session)
        var (whole, part) = (ByteWriter(), ByteWriter())
        Request.encode(write: command, header: header, to: &whole)
        session.encode(to: &part)
        let bytes = whole.take()
        guard let gap = bytes.firstRange(of: part.take()),
            let number = bytes.firstRange(of: Self.receiptMark)?.upperBound
        else { preconditionFailure("\(bytes.count) B of a request lack its session or its key") }
        head = Array(bytes[..<gap.lowerBound])
        middle = Array(bytes[gap.upperBound..<number])
        tail = Array(bytes[(number + 8)...])
    }

    /// Returns the beginning of the keys of a tablet's receipts. The number follows in 8 bytes.
    static func receiptPrefix(in tablet: TabletDescriptor) -> Bytes {
        Bytes(tablet.lower.array + receiptMark)
    }

    /// Appends a request. The session's sequence number also numbers the frame and the receipt.
    func append(_ session: Session, to writer: inout ByteWriter) {
        writer.frame(.request, id: RequestID(session.sequence.rawValue)) {
            $0.raw(head)
            session.encode(to: &$0)
            $0.raw(middle)
            $0.uint64(session.sequence.rawValue)
            $0.raw(tail)
        }
    }
}
