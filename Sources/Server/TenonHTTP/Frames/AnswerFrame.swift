import NIOCore
import NIOHTTP1
import TenonClient
import TenonCore
import TenonOperations
import TenonRequests
import TenonText

/// The answer to a ``RequestFrame``, as `Docs/Reference/Frames.md` describes it.
enum AnswerFrame: Sendable {
    case json(Response)
    /// The value of a get, or the version of a put with no bytes.
    case value(StoredValue?)
    case rows(AnswerJSON.Rows)

    /// The tablet of a request's key, if another node leads it.
    typealias Hint = (node: NodeID, keys: KeyInterval)

    var status: UInt { if case .json(let response) = self { response.status.code } else { 200 } }

    var isJSON: Bool { if case .json = self { true } else { false } }

    /// Appends the frame.
    func write(id: UInt32, at moment: ClusterMoment, hint: Hint?, to output: inout ByteBuffer) {
        let start = output.writerIndex
        let time = moment.isAgreed ? moment.time.milliseconds : 0
        let hintBytes = hint.map { 12 + $0.keys.lower.count + ($0.keys.upper?.count ?? 0) } ?? 0
        output.writeMultipleIntegers(
            UInt32(0), id, UInt16(status), form, UInt64(moment.epoch?.rawValue ?? 0), UInt64(time),
            UInt32(hintBytes))
        if let hint {
            output.writeMultipleIntegers(UInt64(hint.node.rawValue), UInt32(hint.keys.lower.count))
            output.write(hint.keys.lower)
            output.write(hint.keys.upper ?? Bytes())
        }
        switch self {
        case .json(let response): output.write(response.body)
        case .value(let value):
            output.writeInteger(value?.version.rawValue ?? 0, as: UInt64.self)
            output.write(value?.bytes ?? Bytes())
        case .rows(let rows): Self.write(rows, to: &output)
        }
        output.setInteger(UInt32(output.writerIndex - start - 4), at: start)
    }

    private var form: UInt8 {
        switch self {
        case .json: 0
        case .value: 1
        case .rows: 2
        }
    }

    /// Fills the three columns in one pass, because a call of `ByteBuffer` costs more than a row.
    private static func write(_ rows: AnswerJSON.Rows, to output: inout ByteBuffer) {
        let (items, rest) = (rows.items.span, rows.rest.bytes)
        output.writeInteger(UInt32(rest.count))
        output.writeBytes(rest)
        output.writeInteger(UInt32(items.count))
        var size = 16 * items.count
        for row in items.indices { size += items[row].key.count + items[row].value.bytes.count }
        unsafe output.writeWithUnsafeMutableBytes(minimumWritableBytes: size) { columns in
            var end = 16 * items.count
            func append(_ bytes: borrowing Bytes, lengthAt place: Int) {
                let length = UInt32(bytes.count).bigEndian
                unsafe columns.storeBytes(of: length, toByteOffset: place, as: UInt32.self)
                let target = unsafe UnsafeMutableRawBufferPointer(rebasing: columns[end..<size])
                unsafe bytes.withUnsafeBytes { unsafe target.copyMemory(from: $0) }
                end += bytes.count
            }
            for row in items.indices {
                let version = items[row].value.version.rawValue.bigEndian
                unsafe columns.storeBytes(of: version, toByteOffset: 8 * row, as: UInt64.self)
                append(items[row].key, lengthAt: 8 * (items.count + row))
                append(items[row].value.bytes, lengthAt: 8 * (items.count + row) + 4)
            }
            return size
        }
    }
}

extension ByteBuffer {
    fileprivate mutating func write(_ bytes: Bytes) {
        _ = unsafe bytes.withUnsafeBytes { unsafe writeBytes($0) }
    }
}
