package import TenonCore

/// An order to inject a fault into the receiving node, which must run with
/// `--enable-fault-injection`. A later order for the same link, for clients, for the disk or for
/// the clock replaces the earlier order.
package struct FaultOrder: Hashable, Sendable {
    /// The fault to inject.
    package var fault: Fault
    /// The duration of the fault, in milliseconds. With 0, the fault lasts until faults are
    /// cleared.
    package var milliseconds: UInt32

    package init(_ fault: Fault, milliseconds: UInt32 = 0) {
        self.fault = fault
        self.milliseconds = milliseconds
    }

    /// The kinds of faults.
    package enum Fault: Hashable, Sendable {
        /// A disturbed link from this node to a peer.
        case link(LinkDisorder)
        /// The node ignores all requests of clients, except fault orders, and sends no answers.
        case clientsCut
        case disk(DiskDisorder)
        /// A wrong wall clock. The monotonic clock stays right, so protocol timers must not change.
        case clock(ClockDisorder)
    }
}

/// A disturbance of the frames that a node sends to a peer, on both streams. Frames from the peer
/// to this node are not affected.
package struct LinkDisorder: Hashable, Sendable {
    /// The receiver of the frames; 0 means all peers.
    package var peer: NodeID
    /// The delay of each frame, in milliseconds.
    package var delayMilliseconds: UInt32 = 0
    /// The largest additional delay, in milliseconds. The delay is random, but frames keep their
    /// order, as with TCP.
    package var jitterMilliseconds: UInt32 = 0
    /// The number of lost frames among a thousand.
    package var lossPerMille: UInt16 = 0
    /// The largest throughput; 0 means no limit.
    package var bytesPerSecond: UInt64 = 0
    /// Whether the link drops all frames and allows no new connections. Open connections are not
    /// reset.
    package var isCut = false

    package init(peer: NodeID) { self.peer = peer }

    /// Creates a disorder that drops all frames to `peer`.
    package static func cut(to peer: NodeID) -> LinkDisorder {
        var fault = LinkDisorder(peer: peer)
        fault.isCut = true
        return fault
    }

    /// The upper bound of the delay and of the additional delay.
    package static let millisecondsMax: UInt32 = 60_000
}

/// A fault of a node's disk.
package struct DiskDisorder: Hashable, Sendable {
    /// The kinds of disk faults.
    package enum Kind: Hashable, Sendable {
        /// Each sync takes this much longer.
        case stall(milliseconds: UInt32)
        /// No write and no sync returns before the fault ends.
        case hang
        /// The next write or sync fails with EIO, once.
        case fail
        /// Each operation that needs more disk space fails with ENOSPC.
        case fill
    }

    package var kind: Kind
    /// Whether the fault affects only the node's log, not its tables.
    package var isLogOnly: Bool

    package init(_ kind: Kind, isLogOnly: Bool = false) {
        self.kind = kind
        self.isLogOnly = isLogOnly
    }

    /// The longest stall. To simulate a longer stall, use `hang`.
    package static let stallMillisecondsMax: UInt32 = 60_000
}

/// A fault of a node's wall clock.
package struct ClockDisorder: Hashable, Sendable {
    /// The error of the clock at the start of the fault, in milliseconds; negative if the clock is
    /// behind.
    package var shiftMilliseconds: Int64
    /// The drift of the clock, in microseconds per second; negative if the clock is too slow.
    package var driftPartsPerMillion: Int32

    package init(shiftMilliseconds: Int64, driftPartsPerMillion: Int32 = 0) {
        self.shiftMilliseconds = shiftMilliseconds
        self.driftPartsPerMillion = driftPartsPerMillion
    }

    /// The largest error in either direction: a century.
    package static let shiftMillisecondsMax: Int64 = 100 * 366 * 86_400_000
    /// The largest drift in either direction: a tenth.
    package static let driftPartsPerMillionMax: Int32 = 100_000
}

extension FaultOrder {
    /// Layout: milliseconds 4 · kind 1 (link 1, clients 2, disk 3, clock 4) · body.
    func encode(to writer: inout ByteWriter) {
        writer.uint32(milliseconds)
        switch fault {
        case .link(let link):
            writer.uint8(1)
            link.encode(to: &writer)
        case .clientsCut: writer.uint8(2)
        case .disk(let disk):
            writer.uint8(3)
            disk.encode(to: &writer)
        case .clock(let clock):
            writer.uint8(4)
            clock.encode(to: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        milliseconds = try reader.uint32()
        let kind = try reader.uint8()
        switch kind {
        case 1: fault = .link(try LinkDisorder(from: &reader))
        case 2: fault = .clientsCut
        case 3: fault = .disk(try DiskDisorder(from: &reader))
        case 4: fault = .clock(try ClockDisorder(from: &reader))
        default: throw .unknownKind(field: "fault", value: UInt64(kind))
        }
    }
}

extension LinkDisorder {
    /// Layout: peer 4 · delay 4 · jitter 4 · loss 2 · bytes a second 8 · cut 1.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.identifier(peer)
        writer.uint32(delayMilliseconds)
        writer.uint32(jitterMilliseconds)
        writer.uint16(lossPerMille)
        writer.uint64(bytesPerSecond)
        writer.flag(isCut)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        peer = try reader.identifier(NodeID.self)
        delayMilliseconds = try reader.milliseconds("delay", atMost: LinkDisorder.millisecondsMax)
        jitterMilliseconds = try reader.milliseconds("jitter", atMost: LinkDisorder.millisecondsMax)
        lossPerMille = try reader.uint16()
        guard lossPerMille <= 1_000 else { throw .malformed("a loss of \(lossPerMille) in 1000") }
        bytesPerSecond = try reader.uint64()
        isCut = try reader.flag("cut")
    }
}

extension DiskDisorder {
    /// Layout: kind 1 (stall 1, hang 2, fail 3, fill 4) · milliseconds 4, of a stall · log only 1.
    fileprivate func encode(to writer: inout ByteWriter) {
        switch kind {
        case .stall(let milliseconds):
            writer.uint8(1)
            writer.uint32(milliseconds)
        case .hang: writer.uint8(2)
        case .fail: writer.uint8(3)
        case .fill: writer.uint8(4)
        }
        writer.flag(isLogOnly)
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        switch byte {
        case 1:
            let bound = DiskDisorder.stallMillisecondsMax
            kind = .stall(milliseconds: try reader.milliseconds("stall", atMost: bound))
        case 2: kind = .hang
        case 3: kind = .fail
        case 4: kind = .fill
        default: throw .unknownKind(field: "disk fault", value: UInt64(byte))
        }
        isLogOnly = try reader.flag("log only")
    }
}

extension ClockDisorder {
    /// Layout: shift 8 · drift 4, both signed.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.uint64(UInt64(bitPattern: shiftMilliseconds))
        writer.uint32(UInt32(bitPattern: driftPartsPerMillion))
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingError) {
        shiftMilliseconds = Int64(bitPattern: try reader.uint64())
        driftPartsPerMillion = Int32(bitPattern: try reader.uint32())
        let shiftMax = ClockDisorder.shiftMillisecondsMax
        let driftMax = ClockDisorder.driftPartsPerMillionMax
        guard (-shiftMax...shiftMax).contains(shiftMilliseconds),
            (-driftMax...driftMax).contains(driftPartsPerMillion)
        else { throw .malformed("a clock that is wrong by more than can be") }
    }
}

extension ByteReader {
    fileprivate mutating func milliseconds(
        _ field: String, atMost bound: UInt32
    ) throws(DecodingError) -> UInt32 {
        let value = try uint32()
        guard value <= bound else {
            throw .tooLong(field: field, count: Int(value), bound: Int(bound))
        }
        return value
    }
}
