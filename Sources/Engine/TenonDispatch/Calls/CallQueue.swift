internal import TenonCore
internal import TenonWire

/// Calls on their way from tasks to the event loop, in the order of their arrival.
///
/// A ``Call`` fills several cache lines, and its key and value lie anywhere in memory. The event
/// loop would wait for each of them. So the queue can *pack* a short get or put: it copies the key
/// and the value behind those of the previous call, and keeps only a few further fields.
package struct CallQueue: Sendable {
    /// The size of the keys and values from which no further call is packed, in bytes. They stay in
    /// memory until the last of their calls has ended.
    static let packedBytesMax = 48 << 10

    private struct Packed: Sendable {
        let keyspace: String
        let deadline: Instant
        let keyCount: UInt16
        /// Nil for a get.
        let valueCount: UInt16?
    }

    /// Nil stands for the next of the ``whole`` calls.
    private var order: [Packed?] = []
    private var whole: [Call] = []
    private var contents = ByteWriter()
    /// The size of the last contents. The next ones are probably as large.
    private var expectedBytes = 0

    package init() {}

    package var count: Int { order.count }
    package var isEmpty: Bool { order.isEmpty }

    /// Adds a call as it is.
    package mutating func append(_ call: consuming Call) {
        order.append(nil)
        whole.append(call)
    }

    /// Adds a copy of a short get or put without options. Returns false for any other call.
    package mutating func pack(_ call: borrowing Call) -> Bool {
        guard call.batchKind != nil, !call.hasOptions, contents.count < Self.packedBytesMax,
            case .key(let keyspace, let routedKey) = call.route
        else { return false }
        let key: Bytes
        var value: Bytes?
        switch call.work {
        case .ask(.get(let wanted, .none, .none)): key = wanted
        case .write(.put(let written, let content, .none)): (key, value) = (written, content)
        default: return false
        }
        guard key == routedKey else { return false }
        if contents.count == 0 { contents = ByteWriter(capacity: expectedBytes) }
        contents.raw(key)
        if let value { contents.raw(value) }
        order.append(
            Packed(
                keyspace: keyspace, deadline: call.deadline, keyCount: UInt16(key.count),
                valueCount: value.map { UInt16($0.count) }))
        return true
    }

    /// Passes each call to `body`, which may take its content. Leaves the queue empty.
    package mutating func removeAll(_ body: (inout Call) -> Void) {
        expectedBytes = contents.count
        let bytes = contents.take()
        var (nextWhole, offset) = (0, 0)
        func cut(_ count: UInt16) -> Bytes {
            defer { offset += Int(count) }
            return Bytes(sharing: bytes, in: offset..<offset + Int(count))
        }
        for packed in order {
            guard let packed else {
                body(&whole[nextWhole])
                nextWhole += 1
                continue
            }
            let key = cut(packed.keyCount)
            let work: Call.Work =
                if let count = packed.valueCount {
                    .write(.put(key: key, value: cut(count), condition: .none))
                } else {
                    .ask(.get(key: key, at: nil, staleness: .none))
                }
            var call = Call(
                work: work, route: .key(keyspace: packed.keyspace, key), deadline: packed.deadline)
            body(&call)
        }
        order.removeAll(keepingCapacity: true)
        whole.removeAll(keepingCapacity: true)
    }
}
