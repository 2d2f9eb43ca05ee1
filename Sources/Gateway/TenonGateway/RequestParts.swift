import NIOCore
import TenonEtcd

/// Counts the parts of a request before it is decoded.
///
/// An empty comparison has two bytes on the wire, but hundreds in memory. So the size of a message
/// does not bound its memory.
struct RequestParts {
    /// The messages that can contain lists.
    private enum Shape {
        case transaction, operation, watch, creation

        /// Returns the shape of a field, by its number in etcd.proto; nil if it has no lists.
        func inner(_ field: UInt64) -> Shape? {
            switch (self, field) {
            case (.transaction, 2), (.transaction, 3): .operation
            case (.operation, 4): .transaction
            case (.watch, 1): .creation
            default: nil
            }
        }
    }

    /// The parts that nested transactions may have, besides those of three full lists.
    private static let nestedMax = 32_768
    /// The members in JSON that count as one part.
    private static let membersPerPart = 8
    /// The most parts of one entry in each of the three lists of a transaction.
    private static let partsPerOperation = 3 * 4
    private static let filtersField: UInt64 = 5

    private var partsLeft: Int

    /// Throws if the request has more parts than the limits allow. It allocates nothing.
    static func check(_ body: MessageBody, of method: EtcdMethod, _ limits: RequestLimits)
        throws(EtcdError)
    {
        var parts = RequestParts(partsLeft: partsPerOperation * limits.operationsMax + nestedMax)
        guard body.bytes.readableBytes > parts.partsLeft else { return }
        if body.isJSON {
            parts.count(json: body.bytes)
        } else if method == .transaction || method == .watch {
            parts.count(body.bytes, as: method == .watch ? .watch : .transaction, depth: 0)
        }
        guard parts.partsLeft >= 0 else {
            throw method == .transaction ? .tooManyOperations : .tooLarge
        }
    }

    private mutating func count(json text: ByteBuffer) {
        var (isInString, isEscaped, commas) = (false, false, 0)
        for byte in text.readableBytesView {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case _ where isInString: break
            case "{", "[": partsLeft -= 1
            case ",": commas += 1
            default: break
            }
            if partsLeft < 0 { return }
        }
        partsLeft -= commas / Self.membersPerPart
    }

    /// Stops at malformed bytes and at the greatest depth, as the decoder does.
    /// Source: protobuf.dev/programming-guides/encoding.
    private mutating func count(_ message: ByteBuffer, as shape: Shape, depth: Int) {
        var rest = message
        while depth <= MessageBody.depthMax, partsLeft >= 0, let tag = Self.number(from: &rest) {
            partsLeft -= 1
            let length: UInt64? =
                switch tag & 7 {
                case 0: Self.number(from: &rest).map { _ in 0 }
                case 1: 8
                case 2: Self.number(from: &rest)
                case 5: 4
                default: 0
                }
            guard let length, let content = rest.readSlice(length: Int(clamping: length)) else {
                return
            }
            guard tag & 7 == 2 else { continue }
            if let inner = shape.inner(tag >> 3) {
                count(content, as: inner, depth: depth + 1)
            } else if shape == .creation, tag >> 3 == Self.filtersField {
                partsLeft -= content.readableBytes
            }
        }
    }

    /// Reads a number of variable length; nil at the end of the bytes.
    private static func number(from bytes: inout ByteBuffer) -> UInt64? {
        var (value, shift): (UInt64, Int) = (0, 0)
        while let byte: UInt8 = bytes.readInteger() {
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
            shift += 7
        }
        return nil
    }
}
